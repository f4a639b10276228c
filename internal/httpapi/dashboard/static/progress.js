import { h, badge, count, href, link, put, seconds, span } from "./dom.js";
import { chartCard } from "./chart-card.js";
import { asOf, cutNote, facts } from "./parts.js";

// How a group or a queue is doing: see internal/model/progress.

/** @typedef {{verdict: string, reason?: string, warning?: string, lag_seconds: number, topic?: string, partition?: number, member?: string}} Progress */
/** @typedef {{topic: string, partition: number, lag: ?number}} Position */
/** @typedef {{member_id: string, assigned: ?Record<string, number[]>}} Member */
/** @typedef {{partition: number, offset: number, seconds: number}} Stall */
/** @typedef {{dead_letter?: number, dropped?: number, removed?: number}} Failures */
/** @typedef {{group: string, progress?: Progress, suspect?: boolean, failures?: Failures, urgency: number}} Listed */
/**
 * @typedef {{progress?: Progress, suspect?: boolean, stalls?: Record<string, Stall[]>, offsets: Position[],
 *   lag_seconds?: Record<string, Record<number, number>>, points?: {t: number}[]}} Details
 */

/** @type {Record<string, string>} */
const colours = { unknown: "plain", "keeping up": "ok", "catching up": "info", "falling behind": "warn", stalled: "bad" };

/** @param {Progress} [p] */
export const verdictBadge = (p) => (p ? badge(`verdict ${colours[p.verdict]}`, p.verdict) : "–");

/** @type {[keyof Failures, string][]} */
export const failureKinds = [["dead_letter", "new dead letters"], ["dropped", "dropped jobs"], ["removed", "removed jobs"]];

/** @param {{progress?: Progress, suspect?: boolean}} g */
export const mayBeStalled = (g) => Boolean(g.suspect) && g.progress?.verdict !== "stalled";

export const suspicion = "An old record waits, and its coordinator has only begun to observe it.";

/**
 * Returns the class of a row that needs attention.
 * @param {Progress} [p]
 */
const verdictMark = (p) => (p?.verdict === "stalled" || p?.warning ? "bad" : p?.verdict === "falling behind" ? "warn" : "");

/** @param {Listed} g */
export const groupMark = (g) => verdictMark(g.progress) || (g.failures || g.suspect ? "warn" : "");

/** @param {Listed} g */
const verdictBadges = (g) => h("span", { class: "chips" }, verdictBadge(g.progress), mayBeStalled(g) && badge("warn", "may be stalled"),
  g.progress?.warning && badge("bad", "records at risk"), failureKinds.map(([kind, words]) => g.failures?.[kind] && badge("warn", words)));

/**
 * Writes a lag in time, briefly enough for a chart's axis.
 * @param {?number} [s]
 */
export function behind(s) {
  if (typeof s !== "number") return "–";
  if (s < 90) return s ? seconds(s) : "0 s";
  if (s < 5400) return `${Math.round(s / 60)} min`;
  return s < 172800 ? `${(s / 3600).toFixed(1)} h` : `${(s / 86400).toFixed(1)} days`;
}

/** @type {import("./table.js").Column<Listed>[]} */
export const [verdictColumn, behindColumn] = [
  { title: "Verdict", order: "urgency", value: (g) => g.urgency, sign: (g) => JSON.stringify([g.progress?.verdict, g.suspect, g.failures]), show: verdictBadges },
  { title: "Behind", order: "behind", num: true, value: (g) => g.progress?.lag_seconds ?? null, show: (g) => behind(g.progress?.lag_seconds) },
];

/** @param {string} clause */
export const sentence = (clause) => `${clause[0].toUpperCase()}${clause.slice(1)}.`;

/**
 * Returns a column with links to the records at which a row is stuck. It sorts by the longest wait.
 * @template Row
 * @param {(row: Row) => (Stall & {topic: string})[]} stallsOf
 * @returns {import("./table.js").Column<Row>}
 */
const stuckColumn = (stallsOf) => ({
  title: "Stuck at",
  value: (row) => stallsOf(row).reduce((most, s) => Math.max(most, Math.round(s.seconds)), 0) || null,
  sign: (row) => stallsOf(row).map((s) => [s.topic, s.partition, s.offset]).join(),
  show: (row) => (stallsOf(row).length ? stallsOf(row).map(({ topic, partition, offset, seconds }) => h("div", {},
    link(href("records", { topic, partition, from: "offset", at: offset, one: 1, isolation: "read_uncommitted" }), `${topic}/${partition} at ${offset}`),
    " ", h("span", { class: "dim nowrap" }, `for ${span(seconds * 1000)}`))) : "–"),
});

const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** The top of a group's or a queue's page: its verdict, its figures and the charts of its lag. */
export function progressCards() {
  const verdict = h("div", { class: "judgement" }), live = h("span"), figures = h("div");
  const charts = chartCard("Lag", "", [
    { title: "Records not yet processed", write: (n) => (n < 1e6 ? count(n) : compact.format(n)), base: 1000, lines: [{ of: "records", label: "all partitions", color: "a" }] },
    { title: "Time behind", write: behind, base: 1000, lines: [{ of: "seconds", label: "age of the oldest of them", color: "b" }] },
  ]);
  /** @type {?Details} */
  let last = null;
  /** @param {Position} o */
  const age = (o) => last?.lag_seconds?.[o.topic]?.[o.partition] ?? null;
  /**
   * @param {string} topic
   * @param {number[]} partitions
   */
  const stallsIn = (topic, partitions) => (last?.stalls && Object.hasOwn(last.stalls, topic) ? last.stalls[topic] : [])
    .filter((s) => partitions.includes(s.partition)).map((s) => ({ ...s, topic }));
  /** @param {Position} o */
  const partitionStalls = (o) => stallsIn(o.topic, [o.partition]);
  /** @param {Member} m */
  const memberStalls = (m) => Object.entries(m.assigned ?? {}).flatMap(([topic, partitions]) => stallsIn(topic, partitions));
  /**
   * @param {unknown[]} stalls
   * @param {boolean} blamed by the verdict
   */
  const mark = (stalls, blamed) => (stalls.length ? "bad" : blamed ? verdictMark(last?.progress) : "");
  return {
    elements: [h("section", { class: "card" }, h("div", { class: "head spread" }, verdict, live), figures), charts.element],
    end: charts.end,
    /** @type {import("./table.js").Column<Position>} */
    ageColumn: { title: "Behind", num: true, value: age, show: (o) => behind(age(o)) },
    stuckPartition: stuckColumn(partitionStalls),
    stuckMember: stuckColumn(memberStalls),
    /** @param {Position} o */
    markPartition: (o) => mark(partitionStalls(o), o.topic === last?.progress?.topic && o.partition === last.progress.partition),
    /** @param {Member} m */
    markMember: (m) => mark(memberStalls(m), m.member_id === last?.progress?.member),
    /** @param {import("./store.js").Poll} poll */
    tick: (poll) => put(live, [poll.error, poll.stale && Math.floor(poll.age / 1000), !poll.value].join(), () => asOf(poll)),
    /**
     * @param {Details} g
     * @param {unknown[]} more facts
     */
    update(g, more) {
      last = g;
      const p = g.progress, unknown = g.offsets.filter((o) => o.lag === null).length;
      put(verdict, JSON.stringify([p?.verdict, p?.reason, p?.warning, g.suspect]), () => (p
        ? [h("p", {}, verdictBadge(p), " ", p.reason && sentence(p.reason)), p.warning && cutNote(sentence(p.warning)),
          mayBeStalled(g) && cutNote(`It may be stalled. ${suspicion}`)]
        : h("p", { class: "none" }, g.offsets.length ? "There is no verdict: the coordinator has not measured this group." : "There is no verdict, because it reads no partition.")));
      put(figures, JSON.stringify({ ...g, at: 0, points: 0 }), () => facts([
        ["Lag", count(g.offsets.reduce((sum, o) => sum + (o.lag || 0), 0))], ["Behind", behind(p?.lag_seconds)],
        unknown > 0 && ["Lag unknown for", `${count(unknown)} of ${count(g.offsets.length)} partitions`], ...more,
      ]));
      charts.set(g.points || []);
    },
  };
}
