import { h, count, href, link, plural, put, text, time } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, checkbox, get, post } from "./forms.js";
import { asOf, cutNote, facts } from "./parts.js";
import { may, needs } from "./permissions.js";
import { key, value } from "./record.js";
import { topicLink } from "./topics.js";

/** @typedef {import("./record.js").Text} Text */
/** @typedef {{partition: number, offset: number, time: number, key: ?Text, value: ?Text, headers?: {key: Text, value: ?Text}[]}} Letter */
/** @typedef {{topic: string, partition: number, letters: number, dropped: number, redriven: number, duplicates: number, skipped: number, missing: number, earlier: number, problem?: string}} Counts */

/**
 * @param {Letter} r
 * @param {string} name
 */
const header = (r, name) => r.headers?.filter((x) => x.key.text === `__dlq.errors.${name}`).at(-1)?.value?.text ?? "";

/**
 * @param {string} topic
 * @param {string | number} partition
 * @param {string | number} at
 * @param {object} [known] tells the record from a later one at its offset: see oneRecord
 */
const recordPage = (topic, partition, at, known) => href("records", { topic, partition, from: "offset", at, one: 1, ...known });

/** @param {Letter} r */
const jobPage = (r) => recordPage(header(r, "topic"), header(r, "partition"), header(r, "offset"), { failed: r.time, ...(r.value && { size: r.value.bytes }) });

/** @param {Letter} r */
const job = (r) => `${header(r, "topic")}/${header(r, "partition")} at ${header(r, "offset")}`;

/**
 * @param {string} topic
 * @returns {import("./table.js").Column<Letter>[]}
 */
const letterColumns = (topic) => [
  { title: "Failed", main: true, value: (r) => r.time, show: (r) => link(recordPage(topic, r.partition, r.offset, { time: r.time }), time(r.time)) },
  { title: "Job", value: job, show: (r) => link(jobPage(r), job(r)) },
  { title: "Deliveries", num: true, wide: true, value: (r) => Number(header(r, "delivery.count")) },
  { title: "Reason", value: (r) => header(r, "message") || null },
  { title: "Key", wide: true, value: (r) => r.key?.text ?? null, show: (r) => key(r.key) },
  { title: "Value", wide: true, class: "excerpt", value: (r) => r.value?.text ?? null, show: (r) => (r.value ? value(r.value.json || r.value) : h("span", { class: "dim" }, "no copy")) },
];

/**
 * @param {Counts[]} all
 * @param {"letters" | "redriven" | "duplicates" | "skipped" | "missing" | "earlier"} of
 */
const sum = (all, of) => all.reduce((n, p) => n + p[of], 0);

/**
 * Counts a queue's dead letters, and lists the latest.
 * @param {string} group
 * @param {string} topic its dead-letter topic
 */
export function deadLetters(group, topic) {
  const live = h("span"), totals = h("div");
  const table = new Table({ caption: "Latest dead letters", columns: letterColumns(topic), sort: [0, true], empty: "The queue has no dead letters.",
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
    if (!p.error && p.value) recount([Math.floor(p.at / 60000), ...p.value.records.map((/** @type {Letter} */ r) => r.offset)].join());
  }, true);
  table.follow(poll, (found) => found.records, (found) => found.cut);

  const buttons = h("span", { class: "buttons" }), search = h("p");
  may("read", "topic", topic).then((allowed) => {
    table.element.hidden = !allowed;
    if (!allowed) return text(search, "You need the permission to read this topic to see them.");
    poll.paused = false;
    poll.refresh();
    const filter = `__dlq.errors.group=/^${group.replace(/[\\^$.*+?()[\]{}|&]/g, "\\$&")}$/`;
    search.append("These are the latest ten, redriven or not. ", link(href("records", { topic, header: filter }), "Search all of them"));
    put(buttons, "", () => needs("read", "group", group, action("Redrive", () => redrive(group, topic, () => {
      notBefore = 0;
      recount("redriven");
    }))));
  });
  return {
    elements: [h("div", { class: "head" }, h("h2", {}, "Dead letters in ", topicLink(topic)), live, h("span", { class: "grow" }), buttons), totals, table.element, search],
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

/** @param {Counts} p */
const problemOf = (p) => (p.missing
  ? `Nothing is given back, because the record is gone for ${plural(p.missing, "letter", "letters")}. Skip those, or append their copies with raftsman group redrive.`
  : p.problem);

/**
 * Shows a redrive's preview or result.
 * @param {Counts[]} partitions
 * @param {(jobs: string) => string} summary
 */
function report(partitions, summary) {
  const rows = partitions.filter((p) => p.letters || p.dropped || p.problem);
  if (!rows.length) return h("p", {}, h("b", {}, "There is nothing to redrive."));
  const table = new Table({ caption: "Failed jobs by partition", columns: previewColumns, key: (/** @type {Counts} */ p) => `${p.topic}/${p.partition}` });
  table.set(rows);
  const duplicates = sum(rows, "duplicates");
  return h("div", { class: "notes" }, h("p", {}, h("b", {}, summary(plural(sum(rows, "redriven"), "job", "jobs")))), table.element,
    duplicates > 0 && h("p", { class: "dim" }, `Not counted: ${plural(duplicates, "letter", "letters")} whose job has a later letter, or is in the queue already.`),
    rows.filter(problemOf).map((p) => cutNote(`${p.topic}/${p.partition}: ${problemOf(p)}`)));
}

/**
 * Shows what a redrive would do, and then does exactly that.
 * @param {string} group
 * @param {string} topic its dead-letter topic, or ""
 * @param {() => void} done
 */
function redrive(group, topic, done) {
  const skip = checkbox("skip", "Skip the letters whose records are gone");
  skip.hidden = true;
  /** @param {import("./dialog.js").Values} v */
  async function preview(v) {
    const request = { group, dead_letter_topic: topic, skip_missing: Boolean(v.skip) };
    /** @type {{partitions: Counts[], scope: object, version: string}} */
    const { partitions, scope, version } = await post("redrive", request);
    if (sum(partitions, "missing")) skip.hidden = false;
    const changes = sum(partitions, "redriven") + sum(partitions, "skipped") + sum(partitions, "duplicates") > 0;
    return { plan: { ...request, scope, version }, verb: changes ? "Redrive" : "", content: report(partitions, (jobs) => `This would give back ${jobs}.`) };
  }
  ask(`Redrive the failed jobs of ${group}`, "Preview", [
    h("p", {}, "They return to this queue with fresh deliveries. Other groups do not see them again. Jobs that fail after the preview are left for the next redrive."),
    Boolean(topic) && h("p", { class: "dim" }, "A letter's job returns even if a reset has delivered it again since."), skip,
  ], async (_, { plan }) => {
    const { partitions } = await change("redrive", { ...plan, execute: true }).finally(done);
    return report(partitions, (jobs) => `Gave back ${jobs}.`);
  }, { preview, previewAtOnce: true });
}
