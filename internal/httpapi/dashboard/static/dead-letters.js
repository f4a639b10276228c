import { h, count, href, link, plural, put, text, time } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { action, ask, get, post } from "./forms.js";
import { asOf, cutNote, facts } from "./parts.js";
import { may, needs } from "./permissions.js";
import { key, value } from "./record.js";
import { topicLink } from "./topics.js";

/** @typedef {import("./record.js").Text} Text */
/** @typedef {{partition: number, offset: number, time: number, key: ?Text, value: ?Text, headers?: {key: Text, value: ?Text}[]}} Letter */
/** @typedef {{topic: string, partition: number, letters: number, dropped: number, redriven: number, skipped: number, missing: number, earlier: number, problem?: string}} Counts */

/**
 * @param {Letter} r
 * @param {string} name
 */
const header = (r, name) => r.headers?.filter((x) => x.key.text === `__dlq.errors.${name}`).at(-1)?.value?.text ?? "";

/**
 * @param {string} topic
 * @param {string | number} partition
 * @param {string | number} at
 */
const recordPage = (topic, partition, at) => href("records", { topic, partition, from: "offset", at, one: 1 });

/** @param {Letter} r */
const job = (r) => `${header(r, "topic")}/${header(r, "partition")} at ${header(r, "offset")}`;

/**
 * @param {string} topic
 * @returns {import("./table.js").Column<Letter>[]}
 */
const letterColumns = (topic) => [
  { title: "Failed", main: true, value: (r) => r.time, show: (r) => link(recordPage(topic, r.partition, r.offset), time(r.time)) },
  { title: "Job", value: job, show: (r) => link(recordPage(header(r, "topic"), header(r, "partition"), header(r, "offset")), job(r)) },
  { title: "Deliveries", num: true, wide: true, value: (r) => Number(header(r, "delivery.count")) },
  { title: "Reason", value: (r) => header(r, "message") || null },
  { title: "Key", wide: true, value: (r) => r.key?.text ?? null, show: (r) => key(r.key) },
  { title: "Value", wide: true, class: "excerpt", value: (r) => r.value?.text ?? null, show: (r) => (r.value ? value(r.value.json || r.value) : h("span", { class: "dim" }, "no copy")) },
];

/**
 * @param {Counts[]} all
 * @param {"letters" | "redriven" | "skipped" | "missing" | "earlier"} of
 */
const sum = (all, of) => all.reduce((n, p) => n + p[of], 0);

/**
 * Counts a queue's dead letters, and lists the latest.
 * @param {string} group
 * @param {string} topic its dead-letter topic
 */
export function deadLetters(group, topic) {
  const live = h("span"), totals = h("div"), note = h("div");
  const table = new Table({ caption: "Latest dead letters", columns: letterColumns(topic), sort: [0, true], empty: "Loading …",
    key: (/** @type {Letter} */ r) => `${r.partition}/${r.offset}` });

  // A count reads the whole topic. It is made when the list changes or each minute, in at most 5% of the time.
  let counted = "", notBefore = 0;
  /** @param {string} version */
  async function recount(version) {
    const began = performance.now();
    if (version === counted || began < notBefore) return;
    [counted, notBefore] = [version, Infinity];
    const shown = await get("letters", { topic, group }).then(({ partitions }) => facts([
      ["Dead letters", count(sum(partitions, "letters"))], ["Redriven or skipped earlier", count(sum(partitions, "earlier"))],
    ]), (err) => cutNote(`They are not counted: ${err.message}.`));
    totals.replaceChildren(shown);
    notBefore = began + 20 * (performance.now() - began);
  }
  const poll = new Poll("/api/dashboard/records", { topic, dead_letters_of: group, count: 10 }, 5000, (/** @type {Poll} */ p) => {
    if (p.paused) return;
    live.replaceChildren(asOf(p));
    table.element.classList.toggle("stale", p.stale);
    table.empty = p.value && !p.value.cut ? "The queue has no dead letters." : " ";
    table.set(p.value?.records || []);
    put(note, p.value?.cut, () => cutNote(p.value?.cut));
    if (!p.error) recount([Math.floor(p.at / 60000), ...table.rows.map((/** @type {Letter} */ r) => r.offset)].join());
  }, true);

  const buttons = h("span", { class: "buttons" }), search = h("p");
  may("read", "topic", topic).then((allowed) => {
    table.element.hidden = !allowed;
    if (!allowed) return text(search, "You need the permission to read this topic to see them.");
    poll.paused = false;
    poll.refresh();
    const filter = `__dlq.errors.group=/^${group.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$/`;
    search.append("These are the latest ten, redriven or not. ", link(href("records", { topic, header: filter }), "Search all of them"));
    put(buttons, "", () => needs("read", "group", group, action("Redrive", () => redrive(group, topic, () => {
      notBefore = 0;
      recount("redriven");
    }))));
  });
  return {
    elements: [h("div", { class: "head" }, h("h2", {}, "Dead letters in ", topicLink(topic)), live, h("span", { class: "grow" }), buttons), totals, note, table.element, search],
    end: () => poll.end(),
  };
}

/**
 * Takes the place of the dead letters in a queue that has no topic for them.
 * @param {string} group
 * @param {() => void} done is called after a redrive
 */
export const droppedJobs = (group, done) => [
  h("div", { class: "head" }, h("h2", {}, "Dropped jobs"), h("span", { class: "grow" }),
    h("span", { class: "buttons" }, needs("read", "group", group, action("Redrive", () => redrive(group, "", done))))),
  h("p", { class: "none" }, "The queue has no dead-letter topic. A redrive gives back the jobs that were rejected or out of deliveries, while their topic retains them."),
];

/** @type {import("./table.js").Column<Counts>[]} */
const previewColumns = [
  { title: "Partition", main: true, value: (p) => `${p.topic}/${p.partition}` },
  { title: "Failed", num: true, value: (p) => p.letters + p.dropped },
  { title: "Given back", num: true, value: (p) => p.redriven },
  { title: "Record is gone", num: true, value: (p) => p.missing + p.skipped },
];

/**
 * Shows what a redrive would do, and then does it.
 * @param {string} group
 * @param {string} topic its dead-letter topic, or ""
 * @param {() => void} done
 */
function redrive(group, topic, done) {
  const preview = h("div", { class: "preview", role: "status" });
  const skip = h("label", { class: "check", hidden: true }, h("input", { type: "checkbox", name: "skip" }), " Skip the letters whose records are gone");
  let execute = false, skipped = 0;
  const { form, button } = ask(`Redrive the failed jobs of ${group}`, "Preview", [
    h("p", {}, "They return to this queue with fresh deliveries, including any that fail before you confirm. Other groups do not see them again."), preview, skip,
  ], async (/** @type {Record<string, string>} */ v) => {
    /** @type {{executed: boolean, partitions: Counts[]}} */
    const { executed, partitions } = await post("redrive", { group, dead_letter_topic: topic, skip_missing: Boolean(v.skip), skipped, execute }).finally(() => {
      if (execute) done();
      offer(false);
    });
    skipped = sum(partitions, "skipped");
    const rows = partitions.filter((p) => p.letters || p.dropped || p.problem), jobs = plural(sum(rows, "redriven"), "job", "jobs");
    const table = new Table({ caption: "Failed jobs by partition", columns: previewColumns, empty: " ", key: (/** @type {Counts} */ p) => `${p.topic}/${p.partition}` });
    table.set(rows);
    put(preview, {}, () => [h("p", {}, h("b", {}, !rows.length ? "There is nothing to redrive." : executed ? `Gave back ${jobs}.` : `This would give back ${jobs}.`)),
      table.element, rows.filter((p) => p.problem).map((p) => cutNote(`${p.topic}/${p.partition}: ${p.problem}`))]);
    skip.hidden = !sum(rows, "missing") && (executed || !v.skip);
    offer(!executed && rows.length > 0);
    return true;
  });
  /** @param {boolean} previewed */
  function offer(previewed) {
    execute = previewed;
    text(button, previewed ? "Redrive" : "Preview");
  }
  form.addEventListener("change", () => {
    offer(false);
    form.requestSubmit();
  });
  form.requestSubmit();
}
