import { h, put, badge, count, href, link } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { asOf, cutNote, facts, nodeLink } from "./parts.js";
import { action, ask, field, go, heading, place, post, select, where } from "./forms.js";
import { topicLink } from "./topics.js";
import { queueCards } from "./queue.js";

const groupLink = (name) => link(href("group", { name }), name || "(no name)");

const stateBadge = (state) => badge(state === "Stable" ? "ok" : state === "Empty" ? "plain" : "info", state);

const partitionsText = (of) => Object.entries(of || {}).sort().map(([t, p]) => t + ":" + p.join(",")).join(" ") || "–";

// watched puts how old an answer is into an element.
const watched = (e, p) => put(e, p.error + Math.floor(p.stale ? p.age / 1000 : 0) + p.stale + Boolean(p.value), () => asOf(p));

export function groups(main) {
  const live = h("span"), note = h("div");
  const table = new Table({
    caption: "Groups", key: (g) => g.group, filter: (g) => g.group + " " + g.state, empty: "There are no groups.",
    columns: [
      { title: "Group", main: true, value: (g) => g.group, show: (g) => groupLink(g.group) },
      { title: "State", value: (g) => g.state, show: (g) => stateBadge(g.state) },
      { title: "Protocol", wide: true, value: (g) => g.group_type || null },
      { title: "Members", num: true, value: (g) => g.members },
      { title: "Partitions", num: true, wide: true, value: (g) => g.partitions },
      { title: "Lag", num: true, value: (g) => g.lag, sign: (g) => g.unknown, show: (g) => h("span", {}, count(g.lag), g.unknown > 0 && badge("plain", "+ " + g.unknown + " unknown")) },
      { title: "Coordinator", num: true, wide: true, value: (g) => g.coordinator, show: (g) => nodeLink(g.coordinator) },
    ],
  });
  main.append(h("h1", {}, "Consumer groups"), h("section", { class: "card" }, h("div", { class: "head" }, live), note, table.element));
  const poll = new Poll("/api/dashboard/groups", null, 2000, (p) => {
    if (p.value) {
      put(note, p.value.cut + p.value.failed, () => [cutNote(p.value.cut), cutNote(p.value.failed)]);
      table.set(p.value.groups);
    }
    table.element.classList.toggle("stale", p.stale);
    watched(live, p);
  });
  return { title: "Groups", table, update() {}, tick: () => watched(live, poll), end: () => poll.end() };
}

export function group(main, query) {
  const name = query.get("name") || "";
  const live = h("span"), about = h("section", { class: "card" }), queue = queueCards(name);
  const members = new Table({
    caption: "Members", key: (m) => m.member_id, empty: "The group has no members.",
    columns: [
      { title: "Member", main: true, value: (m) => m.member_id },
      { title: "Client", value: (m) => m.client_id },
      { title: "Host", wide: true, value: (m) => m.host },
      { title: "Instance", wide: true, value: (m) => m.instance_id || null },
      { title: "Protocol", wide: true, value: (m) => m.protocol || "classic" },
      { title: "Assigned", value: (m) => partitionsText(m.assigned) + (m.target ? " → " + partitionsText(m.target) : "") },
    ],
  });
  const offsets = new Table({
    caption: "Offsets", key: (o) => o.topic + "/" + o.partition, filter: (o) => o.topic + "/" + o.partition + " " + (o.member_id || ""), empty: "The group has no committed offsets and no assignments.",
    columns: [
      { title: "Partition", main: true, value: (o) => o.topic + "/" + o.partition, show: (o) => h("span", {}, topicLink(o.topic), "/" + o.partition) },
      { title: "Committed", num: true, value: (o) => o.committed, show: (o) => count(o.committed) },
      { title: "End", num: true, value: (o) => o.end, show: (o) => count(o.end) },
      { title: "Lag", num: true, value: (o) => o.lag, show: (o) => count(o.lag) },
      { title: "Member", wide: true, value: (o) => o.member_id || (o.members ? o.members + " assigned" : null) },
    ],
  });
  main.append(heading(name || "(no name)", action("Reset offsets", () => reset(name, poll.value ? poll.value.offsets : [])), action("Delete group", () => remove(name))),
    about, queue.jobs, queue.letters, h("section", { class: "card" }, h("h2", {}, "Partitions"), offsets.element), h("section", { class: "card" }, h("h2", {}, "Members"), members.element), queue.settings);
  const show = (p) => {
    const g = p.value;
    watched(live, p);
    put(about, JSON.stringify(g && { ...g, at: 0 }), () => [h("div", { class: "head" }, h("h2", {}, "Summary"), live), g && facts([
      ["State", stateBadge(g.state)], ["Coordinator", nodeLink(g.coordinator)], ["Type and assignor", [g.protocol_type, g.protocol].filter(Boolean).join("/") || "–"],
      g.group_type === "share" && ["Committed", "the start offset; records above it may be acknowledged too"],
      ["Group protocol", g.group_type], ["Members", count(g.members.length)], ["Lag", count(g.offsets.reduce((sum, o) => sum + (o.lag || 0), 0))],
      g.offsets.some((o) => o.lag === null) && ["Lag unknown for", count(g.offsets.filter((o) => o.lag === null).length) + " partitions"],
    ])]);
    queue.update(g, p.stale);
    members.set(g ? g.members : []);
    offsets.set(g ? g.offsets : []);
    for (const t of [members, offsets]) t.element.classList.toggle("stale", p.stale);
  };
  const poll = new Poll("/api/dashboard/group", { name }, 2000, show);
  return { title: "Group " + name, table: offsets, update() {}, tick: () => watched(live, poll), end() { poll.end(); queue.end(); } };
}

/** @param {string} group */
const remove = (group) => ask("Delete group " + group, "Delete", h("p", {}, "Its committed offsets are deleted. Consumers that use the name again start where their auto.offset.reset says, or a share group's share.auto.offset.reset."),
  () => post("delete-group", { group }).then(() => go(href("groups"))));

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
