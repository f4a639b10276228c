import { h, badge, href, put, span, time } from "./dom.js";
import { Poll, store } from "./store.js";
import { Table } from "./table.js";
import { asOfAboveTable, nodeLink } from "./parts.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, go, heading } from "./forms.js";
import { needs } from "./permissions.js";

/**
 * @typedef {{id: string, state: string, producer: number, epoch: number, coordinator: number, timeout_ms: number,
 *   started: string | null, partitions: Record<string, number[]>}} Transaction
 */

/** @param {Transaction} t */
const partitions = (t) => Object.entries(t.partitions).map(([topic, some]) => `${topic}:${some.join(",")}`).join(" ");

/** @param {Transaction} t */
const age = (t) => (t.started ? store.now - Date.parse(t.started) : null);

/**
 * A hanging transaction is open in its partitions, and has neither an id nor a coordinator.
 * @param {Transaction} t
 */
const hangs = (t) => t.state === "Hanging";

/** @param {Transaction} t */
const hangingRemedy = (t) => h("p", { class: "meaning" }, "Its coordinator has lost it. It ends after transaction.max.timeout.ms, or with ",
  h("code", {}, `raftsman txn abort --topic ${Object.keys(t.partitions)[0]} --producer ${t.producer}`));

/** @param {Transaction} t */
const abort = ({ id, producer, epoch, started }) => ask(`Abort the transaction of ${id}`, "Abort",
  h("p", {}, `The transaction that began at ${time(started)} is aborted, if it is still open. Its producer is fenced, and has to be restarted.`), async () => {
    await change("abort-transaction", { id, seen: { producer, epoch, started } });
  });

/** @type {import("./table.js").Column<Transaction>[]} */
const columns = [
  { title: "Transactional id", main: true, value: (t) => t.id, show: (t) => (hangs(t) ? ["(none)", hangingRemedy(t)] : t.id) },
  { title: "State", value: (t) => t.state, show: (t) => (hangs(t) ? badge("bad", t.state) : badge(t.started ? "info" : "plain", t.state)) },
  { title: "Open for", num: true, value: (t) => (hangs(t) ? Infinity : age(t)), show: (t) => (t.started ? span(age(t)) : "–") },
  { title: "Timeout", num: true, wide: true, value: (t) => t.timeout_ms, show: (t) => (hangs(t) ? "–" : span(t.timeout_ms)) },
  { title: "Partitions", wide: true, value: (t) => partitions(t) || null },
  { title: "Producer id", num: true, wide: true, value: (t) => t.producer },
  { title: "Coordinator", num: true, wide: true, value: (t) => t.coordinator, show: (t) => nodeLink(t.coordinator) },
  { title: "Change", num: true, value: (t) => t.state, sign: (t) => `${t.producer} ${t.epoch} ${t.started}`,
    show: (t) => t.state === "Ongoing" && needs("write", "transaction", t.id, action("Abort", () => abort(t), `Abort ${t.id}`)) },
];

/**
 * The page that lists and aborts transactions.
 * @param {HTMLElement} main
 * @param {URLSearchParams} query
 */
export function transactions(main, query) {
  const all = query.has("all"), freshness = h("span");
  const toggle = h("input", { type: "checkbox", checked: all, onchange: () => go(href("transactions", !all && { all: 1 })) });
  const table = new Table({
    caption: "Transactions", columns, sort: [2, true], empty: all ? "There are no transactional ids." : "No transaction is open.",
    key: (/** @type {Transaction} */ t) => t.id || `${t.producer} ${partitions(t)}`,
    filter: (/** @type {Transaction} */ t) => `${t.id} ${t.state} ${partitions(t)}`,
    controls: [h("label", {}, toggle, " include ended transactions"), freshness],
  });
  main.append(heading("Transactions"), h("section", { class: "card" }, table.element),
    h("p", { class: "dim" }, "Consumers that read only committed records wait at the oldest open transaction of a partition."));
  const poll = new Poll("/api/dashboard/transactions", all && { all }, 2000, (/** @type {Poll} */ p) => put(freshness, p.error + p.age, () => asOfAboveTable(p)));
  table.follow(poll);
  return { title: "Transactions", table, update() {}, end: () => poll.end() };
}
