import { h, badge, count, href, link, put, rate, span } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { asOf, asOfAboveTable, facts, nodeLink } from "./parts.js";
import { heading } from "./forms.js";
import { topicLink } from "./topics.js";

/**
 * The documents of GET /mirrors. A null figure is unknown.
 * @typedef {{name: string, state: string, partition_states: Record<string, number> | null, copied: number, lag: number | null,
 *   last_known_lag: number | null, lag_seconds: number | null, missed?: number, late?: number, aborted_transactions?: number}} Summary
 * @typedef {{topic: string, partition: number, leader: number, state: string, reason?: string, remedy?: string}} Partition
 * @typedef {{name: string, state: string, reason?: string}} Group
 * @typedef {{severity: string, subject?: string, message: string}} Finding
 * @typedef {{kind: string, message: string, seconds?: number, lasting?: boolean, stuck?: boolean}} Lost
 * @typedef {Summary & {from: string[], patterns: string[] | null, exclude?: string[], source_error?: string, waiting?: string[],
 *   offsets_per_second: number | null, seconds_left: number | null, topics: (Summary & {partitions?: Partition[]})[] | null,
 *   groups: Group[] | null, findings: Finding[] | null, loss?: Lost[], settings_loss?: Lost[] | null,
 *   left_out?: {kind: string, name?: string, count: number, message: string}[] | null, switch?: {state: string, peer: string}}} Mirror
 */
/**
 * @template Row
 * @typedef {import("./table.js").Column<Row>} Column
 */

const pollEvery = 3000, shownLosses = 20;

/** @type {Record<string, string>} */
const colours = { copying: "ok", ready: "ok", moved: "ok", promoted: "ok", stalled: "warn", paused: "warn", sealed: "warn", ahead: "warn", warning: "warn", halted: "bad", error: "bad" };

/** @param {string} state */
const colour = (state) => colours[state] || "info";

/** @param {{state: string}} row */
const stateBadge = ({ state }) => badge(colour(state), state);

/** @param {Summary} s */
const partitionStates = (s) => h("span", { class: "chips" },
  Object.entries(s.partition_states || {}).map(([state, n]) => n > 0 && badge(colour(state), `${count(n)} ${state}`)));

/** @param {Summary} s */
const copiesNothing = (s) => s.state === "promoted" || s.state === "sealed";

/** @param {Summary} s */
function lag(s) {
  if (copiesNothing(s)) return "–";
  if (s.lag === null) return s.last_known_lag === null ? "unknown" : `unknown (was ${count(s.last_known_lag)})`;
  return count(s.lag) + (s.lag_seconds ? ` (${span(s.lag_seconds * 1000)})` : "");
}

/** @param {Summary} s */
function percent(s) {
  if (s.lag === null || copiesNothing(s)) return null;
  return s.lag ? Math.floor(100 * s.copied / (s.copied + s.lag)) : 100;
}

/** @param {Summary} s */
function progress(s) {
  const value = percent(s);
  return value === null ? "–" : h("span", { class: "progress" }, h("progress", { max: 100, value, "aria-label": s.name }), ` ${value}%`);
}

/** @param {Mirror} m */
function timeLeft(m) {
  if (copiesNothing(m)) return "–";
  if (m.lag === 0) return "caught up";
  return m.seconds_left === null ? "unknown" : `about ${span(m.seconds_left * 1000)}`;
}

/** @param {Mirror} m */
function switchState(m) {
  if (m.state === "sealed") return `Writes are stopped here. On the other cluster, raftsman mirror switch ${m.switch?.peer} finishes or cancels the switch.`;
  if (m.switch?.state !== "prepared" && m.switch?.state !== "sealed") return "";
  return m.state === "promoted" ? "This cluster is the primary. The mirror keeps its settings for the next switch." : "This cluster is becoming the primary.";
}

/** @param {Lost} e */
function lossBadge(e) {
  const tone = e.lasting ? "warn" : "info";
  return badge(e.stuck ? "bad" : tone, e.kind.replace("_", " "));
}

/**
 * What is not copied, and what the settings here would delete.
 * @param {Mirror} m
 */
const allLoss = (m) => [...(m.loss || []), ...(m.settings_loss || []).filter((e) => e.lasting), ...leftOut(m)];

/**
 * What the source has, and the mirror does not copy.
 * @param {Mirror} m
 * @returns {Lost[]}
 */
const leftOut = (m) => (m.left_out || []).map((e) => (
  { kind: "left_out", lasting: true, message: `${e.kind.replace("_", " ")} ${e.name ?? `(${count(e.count)} more)`}: ${e.message}` }));

/**
 * The worst entry of each kind.
 * @param {Mirror} m
 */
const lossKinds = (m) => [...new Set(allLoss(m).map((e) => e.kind))].flatMap((kind) => allLoss(m).find((e) => e.kind === kind) || []);

/** @param {Mirror} m */
function lossSummary(m) {
  if (copiesNothing(m) || !m.loss) return "–";
  if (allLoss(m).length) return h("span", { class: "chips" }, lossKinds(m).map(lossBadge));
  return m.left_out ? "nothing" : "unknown";
}

/** @param {Lost[]} loss */
const lossItems = (loss) => [
  ...loss.slice(0, shownLosses).map((e) => h("li", {}, h("p", {}, lossBadge(e), " ", e.message, e.seconds ? ` (${span(e.seconds * 1000)} behind)` : ""))),
  ...(loss.length > shownLosses ? [h("li", {}, h("p", {}, `and ${count(loss.length - shownLosses)} more`))] : []),
];

/**
 * @param {Mirror} m
 * @returns {Finding[]}
 */
const findings = (m) => [
  ...(m.source_error ? [{ severity: m.state === "promoted" ? "note" : "error", subject: "Source", message: m.source_error }] : []),
  ...(m.waiting || []).map((message) => ({ severity: "waiting", subject: switchState(m) ? "Switch" : "Promotion", message })),
  ...(m.findings || []),
];

/** @param {Mirror} m */
const errors = (m) => findings(m).filter((f) => f.severity === "error").length;

/** @type {Column<{state: string}>} */
const stateColumn = { title: "State", value: (row) => row.state, show: stateBadge };

/** @type {Column<Summary>[]} */
const summaryColumns = [
  { ...stateColumn, wide: true },
  { title: "Partitions", value: (s) => JSON.stringify(s.partition_states), show: partitionStates },
  { title: "Progress", wide: true, value: percent, show: progress },
  { title: "Lag in offsets", class: "prose", num: true, value: (s) => s.lag, show: lag, sign: lag },
];

/**
 * @template {{name: string, state: string}} Row
 * @param {string} caption
 * @param {string} empty
 * @param {Column<Row>[]} columns
 */
const tableOf = (caption, empty, columns) => new Table({
  caption, empty, columns, sort: null, controls: null,
  key: (/** @type {Row} */ row) => row.name, filter: (/** @type {Row} */ row) => `${row.name} ${row.state}`,
});

/**
 * @param {string} title
 * @param {HTMLElement[]} content
 */
const card = (title, ...content) => h("section", { class: "card" }, h("h2", {}, title), content);

/**
 * The page that lists mirrors.
 * @param {HTMLElement} main
 */
export function mirrors(main) {
  const freshness = h("span"), table = tableOf("Mirrors", "There are no mirrors.", /** @type {Column<Mirror>[]} */ ([
    { title: "Mirror", main: true, value: (m) => m.name, show: (m) => link(href("mirror", { name: m.name }), m.name) },
    { title: "Source", wide: true, value: (m) => m.from.join(", ") },
    ...summaryColumns,
    { title: "Time left", num: true, wide: true, value: (m) => m.seconds_left, show: timeLeft, sign: timeLeft },
    { title: "Failover loses", wide: true, value: (m) => m.loss?.length, show: lossSummary, sign: (m) => m.state + JSON.stringify([lossKinds(m), !m.left_out]) },
    { title: "Errors", num: true, value: errors, show: (m) => (errors(m) ? badge("bad", count(errors(m))) : "0") },
  ]));
  main.append(heading("Mirrors", freshness), h("section", { class: "card" }, table.element),
    h("p", { class: "dim" }, "A mirror copies topics from another cluster at the same offsets. Manage mirrors with ", h("code", {}, "raftsman mirror"), "."));
  const poll = new Poll("/mirrors", null, pollEvery, (/** @type {Poll} */ p) => put(freshness, p.error + p.age, () => asOfAboveTable(p)));
  table.follow(poll, (all) => all.mirrors || []);
  return { title: "Mirrors", table, update() {}, end: () => poll.end() };
}

/** @param {Mirror} m */
const overview = (m) => facts([
  ["State", stateBadge(m)], ["Source", m.from.join(", ")], ["Topics", m.patterns?.join(", ") || "all"], ["Partitions", partitionStates(m)],
  ["Progress", progress(m)], ["Lag in offsets", lag(m)], ["Offsets/s", rate(m.offsets_per_second)], ["Time left", timeLeft(m)],
  ["Failover loses", lossSummary(m)], m.exclude && ["Excluded", m.exclude.join(", ")], switchState(m) && ["Switch", switchState(m)],
  m.missed && ["Missed offsets", badge("warn", count(m.missed))], m.late && ["Late offsets at the source", badge("bad", count(m.late))],
  m.aborted_transactions && ["Aborted transactions", count(m.aborted_transactions)],
]);

/** @param {Finding} f */
const findingItem = (f) => h("li", { class: colour(f.severity) },
  h("p", {}, badge(colour(f.severity), f.severity), " ", f.subject && h("b", {}, `${f.subject}: `), f.message));

/** @param {Mirror} m */
const stoppedPartitions = (m) => (m.topics || []).flatMap((t) => t.partitions || []).filter((p) => p.reason).map((p) => ({ ...p, name: `${p.topic}/${p.partition}` }));

/**
 * The page of one mirror.
 * @param {HTMLElement} main
 * @param {URLSearchParams} query
 */
export function mirror(main, query) {
  const name = query.get("name") || "";
  const topics = tableOf("Mirrored topics", "There are no mirrored topics.", /** @type {Column<Summary>[]} */ ([
    { title: "Topic", main: true, value: (t) => t.name, show: (t) => topicLink(t.name) }, ...summaryColumns,
  ]));
  const stopped = tableOf("Halted and stalled partitions", "", /** @type {Column<Partition & {name: string}>[]} */ ([
    { title: "Partition", main: true, value: (p) => p.name }, stateColumn,
    { title: "Leader", wide: true, class: "nowrap", value: (p) => p.leader, show: (p) => nodeLink(p.leader) },
    { title: "Reason", class: "prose", value: (p) => `${p.reason} ${p.remedy}`, show: (p) => [p.reason, h("div", { class: "dim" }, p.remedy)] },
  ]));
  const groups = tableOf("Consumer groups", "No group's offsets are being copied.", /** @type {Column<Group>[]} */ ([
    { title: "Group", main: true, value: (g) => g.name }, stateColumn, { title: "Reason", class: "prose", value: (g) => g.reason },
  ]));
  const freshness = h("span"), about = h("section", { class: "card" }), list = h("ul", { class: "findings" }), findingsCard = card("Findings", list);
  const stoppedCard = card("Halted and stalled partitions", stopped.element, h("p", { class: "dim" },
    "Stalled partitions are retried. Large topics list only some partitions."));
  const losses = h("ul", { class: "findings" }), lossCard = card("Lasting loss in a failover", losses);
  const cards = [about, stoppedCard, findingsCard, lossCard, card("Topics", topics.element),
    card("Consumer groups", groups.element, h("p", { class: "dim" }, "A group can move to this cluster once it is ready."))];
  main.append(heading(`Mirror ${name}`, freshness));
  const poll = new Poll(`/mirrors/${encodeURIComponent(name)}`, null, pollEvery, (/** @type {Poll} */ p) => {
    put(freshness, p.error + p.age, () => asOf(p));
    const /** @type {Mirror | null} */ m = p.value;
    if (!m) return;
    if (!about.isConnected) main.append(...cards);
    put(about, JSON.stringify(m), () => overview(m));
    put(list, JSON.stringify(findings(m)), () => findings(m).map(findingItem));
    findingsCard.hidden = !list.children.length;
    const lasting = allLoss(m).filter((e) => e.lasting);
    put(losses, JSON.stringify(lasting), () => lossItems(lasting));
    lossCard.hidden = !lasting.length;
    stoppedCard.hidden = !stoppedPartitions(m).length;
    about.classList.toggle("stale", p.stale);
  });
  stopped.follow(poll, stoppedPartitions);
  topics.follow(poll, (/** @type {Mirror} */ m) => m.topics || []);
  groups.follow(poll, (/** @type {Mirror} */ m) => m.groups || []);
  return { title: `Mirror ${name}`, table: topics, update() {}, end: () => poll.end() };
}
