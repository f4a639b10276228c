import { h, badge, count, put, seconds } from "./dom.js";
import { chartCard } from "./chart-card.js";
import { asOf, cutNote, facts } from "./parts.js";

// How a group or a queue is doing: see internal/model/progress.

/** @typedef {{verdict: string, reason?: string, warning?: string, lag_seconds: number, topic?: string, partition?: number, member?: string}} Progress */
/** @typedef {{topic: string, partition: number, lag: ?number}} Position */
/** @typedef {{progress?: Progress, offsets: Position[], lag_seconds?: Record<string, Record<number, number>>, points?: {t: number}[]}} Details */

/** @type {Record<string, string>} */
const colours = { unknown: "plain", "keeping up": "ok", "catching up": "info", "falling behind": "warn", stalled: "bad" };

/** @param {Progress} [p] */
export const verdictBadge = (p) => (p ? badge(`verdict ${colours[p.verdict]}`, p.verdict) : "–");

/**
 * Returns the class of a row that needs attention.
 * @param {Progress} [p]
 */
export const verdictMark = (p) => (p?.verdict === "stalled" || p?.warning ? "bad" : p?.verdict === "falling behind" ? "warn" : "");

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

/** @type {import("./table.js").Column<{progress?: Progress}>[]} */
export const [verdictColumn, behindColumn] = [
  { title: "Verdict", value: (g) => Object.keys(colours).indexOf(g.progress?.verdict ?? ""), sign: (g) => Boolean(g.progress?.warning),
    show: (g) => h("span", {}, verdictBadge(g.progress), g.progress?.warning && badge("bad", "records at risk")) },
  { title: "Behind", num: true, value: (g) => g.progress?.lag_seconds ?? null, show: (g) => behind(g.progress?.lag_seconds) },
];

/** @param {string} clause */
const sentence = (clause) => `${clause[0].toUpperCase()}${clause.slice(1)}.`;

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
  return {
    elements: [h("section", { class: "card" }, h("div", { class: "head spread" }, verdict, live), figures), charts.element],
    end: charts.end,
    /** @type {import("./table.js").Column<Position>} */
    ageColumn: { title: "Behind", num: true, value: age, show: (o) => behind(age(o)) },
    /** @param {Position} o */
    markPartition: (o) => (o.topic === last?.progress?.topic && o.partition === last.progress.partition ? verdictMark(last.progress) : ""),
    /** @param {{member_id: string}} m */
    markMember: (m) => (m.member_id === last?.progress?.member ? verdictMark(last.progress) : ""),
    /** @param {import("./store.js").Poll} poll */
    tick: (poll) => put(live, [poll.error, poll.stale && Math.floor(poll.age / 1000), !poll.value].join(), () => asOf(poll)),
    /**
     * @param {Details} g
     * @param {unknown[]} more facts
     */
    update(g, more) {
      last = g;
      const p = g.progress, unknown = g.offsets.filter((o) => o.lag === null).length;
      put(verdict, JSON.stringify([p?.verdict, p?.reason, p?.warning]), () => (p
        ? [h("p", {}, verdictBadge(p), " ", p.reason && sentence(p.reason)), p.warning && cutNote(sentence(p.warning))]
        : h("p", { class: "none" }, g.offsets.length ? "There is no verdict: the coordinator has not measured this group." : "There is no verdict, because it reads no partition.")));
      put(figures, JSON.stringify({ ...g, at: 0, points: 0 }), () => facts([
        ["Lag", count(g.offsets.reduce((sum, o) => sum + (o.lag || 0), 0))], ["Behind", behind(p?.lag_seconds)],
        unknown > 0 && ["Lag unknown for", `${count(unknown)} of ${count(g.offsets.length)} partitions`], ...more,
      ]));
      charts.set(g.points || []);
    },
  };
}
