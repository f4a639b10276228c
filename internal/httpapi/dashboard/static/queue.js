import { h, put, badge, count, href, link, plural, span, time } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { asOf, cutNote, facts } from "./parts.js";
import { record, recordHeadings } from "./record.js";
import { topicLink } from "./topics.js";

/** @typedef {{in_flight: number, waiting: number, oldest_age_ms: ?number, dropped: ?number, removed: number, last_loss_at?: number}} Report */
/** @typedef {{topic: string, partition: number, queue?: Report}} Row */
/** @typedef {{name: string, value: string, with_unit?: string, own: boolean, doc: string}} Setting */
/** @typedef {{group_type: string, offsets: Row[], queue?: Report & {unknown_partitions: number}, settings?: Setting[], no_settings?: string}} Group */

/** @param {?number} [n] */
const lost = (n) => (n ? badge("bad", count(n)) : count(n));

/** @param {?number} [ms] */
const age = (ms) => (typeof ms === "number" ? span(ms) : "–");

/** @type {[string, keyof Report, (n?: ?number) => unknown][]} */
const figures = [["In flight", "in_flight", count], ["Waiting to retry", "waiting", count], ["Oldest job", "oldest_age_ms", age], ["Dropped", "dropped", lost], ["Removed", "removed", lost]];

/** @param {Row} o */
const partitionName = (o) => `${o.topic}/${o.partition}`;

/** @type {import("./table.js").Column<Row>[]} */
const partitionColumns = [{ title: "Partition", main: true, value: partitionName }];
for (const [title, field, show] of figures) {
  partitionColumns.push({ title, num: true, wide: show === count, value: (o) => o.queue?.[field] ?? null, show: (o) => show(o.queue?.[field]) });
}

/** @type {import("./table.js").Column<Setting>[]} */
const settingColumns = [
  { title: "Setting", main: true, value: (s) => s.name },
  { title: "Value", value: (s) => s.value, sign: (s) => s.own, show: (s) => h("span", {}, s.with_unit || s.value || "–", s.own && [" ", badge("info", "set")]) },
  { title: "Meaning", wide: true, value: (s) => s.doc },
];

/**
 * queueCards are the parts of a group's page that only a share group has. They stay hidden for others.
 * @param {string} name of the group
 */
export function queueCards(name) {
  const plain = { sort: null, filter: null, controls: null };
  const partitions = new Table({ ...plain, caption: "Jobs by partition", columns: partitionColumns, key: partitionName, empty: "The group has no partitions yet." });
  const table = new Table({ ...plain, caption: "Settings", columns: settingColumns, key: (/** @type {Setting} */ s) => s.name, empty: "" });
  const [jobs, letters, settings] = ["jobs", "letters", "settings"].map((id) => h("section", { class: "card", id, hidden: true }));
  const totals = h("div");
  /** @type {Poll | undefined} */
  let poll;
  return {
    jobs, letters, settings,
    end: () => poll?.end(),
    /**
     * @param {?Group} g
     * @param {boolean} stale
     */
    update(g, stale) {
      for (const card of [jobs, letters, settings]) card.hidden = g?.group_type !== "share";
      if (g?.group_type !== "share") return;
      put(jobs, "queue", () => [h("h2", {}, "Jobs"), totals, partitions.element,
        h("p", { class: "dim" }, "Dropped jobs were rejected or out of deliveries, without a dead-letter topic. Removed jobs were deleted by retention or a trim before they were done.")]);
      const q = g.queue, unknown = q?.unknown_partitions ?? g.offsets.length;
      put(totals, JSON.stringify([q, unknown]), () => [facts([
        ...figures.map(([title, field, show]) => [title, show(q?.[field])]),
        q?.last_loss_at && ["Last loss", time(q.last_loss_at)], unknown > 0 && ["Not counted", plural(unknown, "partition")],
      ]), cutNote(q?.dropped === null && "Dropped jobs are not counted below feature level 7.")]);
      partitions.set(g.offsets);
      partitions.element.classList.toggle("stale", stale);

      put(settings, String(g.no_settings), () => [h("h2", {}, "Settings"), cutNote(g.no_settings) || table.element]);
      table.set(g.settings || []);

      const topic = g.settings?.find((s) => s.name === "errors.deadletterqueue.topic.name")?.value.trim();
      put(letters, JSON.stringify([topic, g.no_settings]), () => {
        poll?.end();
        if (!topic) return [h("h2", {}, "Dead letters"), cutNote(g.no_settings ? "The dead-letter topic is unknown, because the settings are not shown." : "The group has no dead-letter topic, so it drops the jobs that are rejected or out of deliveries.")];
        const shown = deadLetters(name, topic);
        poll = shown.poll;
        return shown.elements;
      });
    },
  };
}

/**
 * deadLetters keeps a list of a group's latest letters current.
 * @param {string} group
 * @param {string} topic
 */
function deadLetters(group, topic) {
  const live = h("span"), list = h("div");
  const header = `__dlq.errors.group=/^${group.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}$/`;
  const poll = new Poll("/api/dashboard/records", { topic, dead_letters_of: group, count: 10 }, 5000, (/** @type {Poll} */ p) => {
    live.replaceChildren(asOf(p));
    list.classList.toggle("stale", p.stale);
    if (!p.value) return;
    const { records, cut } = p.value;
    put(list, JSON.stringify([records, cut]), () => [cutNote(cut), records.length
      ? [recordHeadings(), h("ol", { class: "records" }, records.map((/** @type {object} */ r) => record(topic, r, "no copy of the value")))]
      : !cut && h("p", { class: "none" }, "The group has no dead letters.")]);
  });
  return { poll, elements: [h("div", { class: "head" }, h("h2", {}, "Latest dead letters in ", topicLink(topic)), live), list,
    h("p", {}, link(href("records", { topic, header }), "Search all of the group's dead letters"))] };
}
