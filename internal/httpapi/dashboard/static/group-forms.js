import { h, count, href } from "./dom.js";
import { Table } from "./table.js";
import { action, ask, field, go, heading, place, post, select, where } from "./forms.js";
import { needs } from "./permissions.js";

/**
 * @param {"group" | "queue"} kind
 * @param {string} name
 * @param {() => object[]} offsets
 */
export const groupHeading = (kind, name, offsets) => heading(name || "(no name)",
  needs("read", "group", name, action("Reset offsets", () => reset(name, offsets()))), needs("delete", "group", name, action("Delete " + kind, () => remove(kind, name))));

/**
 * @param {"group" | "queue"} kind
 * @param {string} group
 */
const remove = (kind, group) => ask("Delete " + kind + " " + group, "Delete", h("p", {}, kind === "queue"
  ? "It forgets which jobs are done. Workers that use the name again start where share.auto.offset.reset says."
  : "Its committed offsets are deleted. Consumers that use the name again start where their auto.offset.reset says."),
() => post("delete-group", { group }).then(() => go(href(kind + "s"))));

// reset shows what would change, and then applies exactly that.
function reset(group, offsets) {
  const preview = h("div", { class: "preview" });
  let plan = null;
  const { form, button } = ask("Reset the offsets of " + group, "Preview", [
    field("Partitions", select("partitions", [["", "all of the group"], ...[...new Set(offsets.map((o) => o.topic))].map((t) => [t, "all of " + t]), ...offsets.map((o) => o.topic + "/" + o.partition)])),
    place("To", [["start", "the beginning"], ["end", "the end"], ["offset", "an offset"], ["time", "a time"]]), preview,
  ], async (v) => {
    if (plan) return post("reset-group", { group, plan }).finally(forget);
    const [topic, partition] = v.partitions.split("/");
    ({ plan } = await post("reset-group", { group, topic, partition: partition ? Number(partition) : null, to: where(v) }));
    const table = new Table({ caption: "Preview", key: (r) => r.topic + "/" + r.partition, columns: [
      { title: "Partition", main: true, value: (r) => r.topic + "/" + r.partition },
      { title: "From", num: true, value: (r) => r.from, show: (r) => count(r.from) },
      { title: "To", num: true, value: (r) => r.to, show: (r) => count(r.to) },
      { title: "Effect", num: true, value: (r) => (r.from === null ? "–" : r.to === r.from ? "none" : (r.to < r.from ? "repeats " : "skips ") + count(Math.abs(r.to - r.from))) },
    ] });
    table.set(plan);
    preview.replaceChildren(table.element);
    button.textContent = "Reset";
    return true;
  });
  function forget() {
    plan = null;
    preview.replaceChildren();
    button.textContent = "Preview";
  }
  form.addEventListener("input", forget);
}
