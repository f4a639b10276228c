import { h, bytes, put, rate, span } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { chartCard } from "./chart-card.js";
import { groupLink, isQueue } from "./groups.js";
import { behindColumn, groupMark, verdictColumn } from "./progress.js";

/** @typedef {{principal: string, client_id: string, host: string, idle_ms: number}} Writer */
/** @typedef {import("./progress.js").Listed} Reader */
/** @typedef {{writers: ?Writer[], told: number, nodes: number}} Traffic */

/** @param {Writer} w */
const lastWrite = (w) => (w.idle_ms < 10000 ? "now" : `${span(w.idle_ms)} ago`);

/** @type {import("./table.js").Column<Writer>[]} */
const writerColumns = [
  { title: "Client", main: true, value: (w) => w.client_id || "(no id)" },
  { title: "User", value: (w) => w.principal.replace(/^User:(ANONYMOUS$)?/, "") || null },
  { title: "Host", wide: true, class: "nowrap", value: (w) => w.host || null },
  { title: "Last write", num: true, value: (w) => Math.floor(w.idle_ms / 10000), show: lastWrite },
];

/** @type {import("./table.js").Column<Reader>[]} */
const readerColumns = [
  { title: "Group", order: "name", main: true, value: (g) => g.group, show: (g) => [groupLink(g), isQueue(g) && h("span", { class: "dim" }, " (queue)")] },
  verdictColumn, behindColumn,
];

const maxWriters = 100; // as in traffic_cluster.go

/** @param {Traffic} t */
function missingWriters(t) {
  if (t.writers && t.told < t.nodes) return `Only ${t.told} of ${t.nodes} nodes have responded.`;
  return t.writers?.length === maxWriters && `It has only the latest ${maxWriters}.`;
}

/**
 * The cards that say how much is written to a topic and read from it, and by whom. Their polls begin paused.
 * @param {string} topic
 */
export function trafficCards(topic) {
  const problem = h("span");
  const charts = chartCard("Traffic", problem, [
    { title: "Records written per second", write: rate, base: 1000, lines: [{ of: "records", label: "all partitions", color: "a" }] },
    { title: "Bytes per second", write: bytes, base: 1024, lines: [{ of: "in", label: "in", color: "a" }, { of: "out", label: "out", color: "b" }] },
  ]);
  const writers = new Table({ caption: "Producers", columns: writerColumns, key: (/** @type {Writer} */ w) => JSON.stringify([w.client_id, w.principal, w.host]) });
  const readers = new Table({
    caption: "Consumer groups", columns: readerColumns, sort: [1, true], mark: groupMark, key: (/** @type {Reader} */ g) => `group ${g.group}`,
    empty: "No group reads this topic. Consumers without a group are not listed.",
  });
  const traffic = new Poll("/api/dashboard/traffic", { topic }, 2500, (/** @type {Poll} */ p) => {
    put(problem, p.error, () => p.error);
    if (!p.value) return;
    charts.set(p.value.points || []);
    writers.empty = p.value.writers ? "Nobody has written in the last hour." : "You need the permission to read the topic to see them.";
  }, true);
  const groups = new Poll("/api/dashboard/groups", { topic }, 10000, null, true);
  writers.follow(traffic, (/** @type {Traffic} */ t) => t.writers || [], missingWriters);
  readers.followPages(groups, (page) => page.groups);
  return {
    elements: [charts.element, h("div", { class: "pair" },
      h("section", { class: "card", id: "writers" }, h("h2", {}, "Producers"), writers.element),
      h("section", { class: "card", id: "readers" }, h("h2", {}, "Consumer groups"), readers.element))],
    polls: [traffic, groups],
    end: charts.end,
  };
}
