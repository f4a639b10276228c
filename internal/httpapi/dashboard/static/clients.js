import { h, bytes, count, href, plural, put, rate, seconds, text } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { asOfAboveTable, nodeLink } from "./parts.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, go, heading, select } from "./forms.js";
import { mayOnCluster } from "./permissions.js";

// The types are those of internal/cluster/clientlist.

/**
 * @typedef {{resource: string, unit: string, amount: number, share: number}} Holding
 * @typedef {{user: string, client_id: string, address: string, at_gateway: boolean, software: string[], nodes: number[],
 *   connections: number, requests_per_second: number, received_bytes_per_second: number, sent_bytes_per_second: number,
 *   throttled_seconds: number, waited_seconds: number, holds: Holding[], rank: number}} Row
 * @typedef {{node?: number, resource: string, unit: string, flag?: string, size: number, used: number, waiting: number,
 *   largest_owner?: string, largest_owner_holds?: number}} Usage
 * @typedef {{unasked: {node: number, error: string}[], gateway?: string, node_gateways?: number[]}} Coverage
 */

/** @type {{by: string, field: "user" | "client_id" | "address", title: string}[]} */
const names = [
  { by: "user", field: "user", title: "User" },
  { by: "client-id", field: "client_id", title: "Client id" },
  { by: "address", field: "address", title: "Address" },
];

/**
 * @param {number} n
 * @param {string} unit
 */
const amount = (n, unit) => (unit === "bytes" ? bytes(n) : count(n));

/** @param {Row} r */
const holdings = (r) => r.holds.filter((held) => held.share >= 0.01).map((held) => `${Math.round(100 * held.share)}% ${held.resource}`);

/** @param {Coverage} c */
const unasked = (c) => c.unasked.map((u) => `Node ${u.node} ${u.error}.`);

/**
 * @param {string} title
 * @param {"requests_per_second" | "received_bytes_per_second" | "sent_bytes_per_second" | "throttled_seconds" | "waited_seconds"} field
 * @param {(n: number) => string} write
 * @param {boolean} [wide]
 * @returns {import("./table.js").Column<Row>}
 */
const figure = (title, field, write, wide) => ({ title, num: true, wide, value: (r) => r[field], show: (r) => (r[field] ? write(r[field]) : "–") });

/**
 * @param {Row} r
 * @param {typeof names} shown
 * @param {() => void} then
 */
function disconnectButton(r, shown, then) {
  const selector = Object.fromEntries(shown.map(({ field }) => [field, r[field]]));
  if (r.connections === 0 || selector.address === "" || !mayOnCluster("alter")) return false;
  const whom = shown.map(({ field, title }) => (r[field] ? `${title.toLowerCase()} ${r[field]}` : `no ${title.toLowerCase()}`)).join(", ");
  const explanation = h("p", {}, "Their connections are closed on all nodes, and their requests in flight fail. Most clients connect again at once. ",
    "A client of a gateway stays connected to it, unless you have opened this page through that gateway.");
  async function submit() {
    const problems = unasked(await change("disconnect-clients", selector));
    then();
    if (problems.length) throw new Error("Connections may remain open. " + problems.join(" "));
  }
  return action("Disconnect", () => ask(`Disconnect the clients with ${whom}`, "Disconnect", explanation, submit), `Disconnect ${whom}`);
}

/**
 * @param {typeof names} shown
 * @param {() => void} refresh
 * @returns {import("./table.js").Column<Row>[]}
 */
const clientColumns = (shown, refresh) => [
  { title: "Rank", num: true, wide: true, value: (r) => r.rank },
  ...shown.map(({ field, title }) => ({ title, main: shown.length === 1 || field === "client_id", value: (/** @type {Row} */ r) => r[field] || null })),
  { title: "Software", wide: true, value: (r) => r.software.join(", ") || null },
  { title: "At", wide: true, value: (r) => (r.at_gateway ? "gateway" : r.nodes.join(", ")) },
  { title: "Connections", num: true, value: (r) => r.connections, show: (r) => count(r.connections) },
  figure("Requests/s", "requests_per_second", rate, true),
  figure("In/s", "received_bytes_per_second", bytes),
  figure("Out/s", "sent_bytes_per_second", bytes),
  figure("Throttled", "throttled_seconds", seconds, true),
  figure("Waited", "waited_seconds", seconds, true),
  {
    title: "Holds", num: true, value: (r) => r.holds[0]?.share ?? 0, sign: (r) => holdings(r).join(),
    show: (r) => (holdings(r).length ? holdings(r).map((line) => h("div", { class: "nowrap" }, line)) : "–"),
  },
  { title: "Change", num: true, value: (r) => r.connections > 0, show: (r) => disconnectButton(r, shown, refresh) },
];

/** @type {import("./table.js").Column<Usage>[]} */
const resourceColumns = [
  { title: "Resource", main: true, value: (u) => u.resource },
  { title: "At", value: (u) => u.node ?? 0, show: (u) => (u.node ? nodeLink(u.node) : "gateway") },
  { title: "Used", num: true, value: (u) => u.used / u.size, show: (u) => `${amount(u.used, u.unit)} of ${amount(u.size, u.unit)}` },
  { title: "Waiting", num: true, value: (u) => u.waiting },
  { title: "Largest owner", value: (u) => (u.largest_owner ? `${u.largest_owner} (${amount(u.largest_owner_holds ?? 0, u.unit)})` : null) },
  { title: "Flag", wide: true, value: (u) => u.flag },
];

/** @param {Coverage & {more: number}} listing */
const missingClients = (listing) => [
  ...unasked(listing),
  listing.more > 0 && `Up to ${plural(listing.more, "more row")} are not shown: add the clients up, or use raftsman client list with a filter.`,
].filter(Boolean).join(" ");

/** @param {Coverage} listing */
const remarks = (listing) => [
  listing.gateway && `The rows at “gateway” are from ${listing.gateway}. The nodes count the same requests again.`,
  listing.node_gateways && "Clients of a node’s own gateway count twice: there, and on the nodes that serve them.",
  "Rates and times cover the last 30 to 40 seconds.",
].filter(Boolean).join(" ");

/**
 * The page that lists and disconnects clients.
 * @param {HTMLElement} main
 * @param {URLSearchParams} query
 */
export function clients(main, query) {
  const grouping = names.find(({ by }) => by === query.get("by"));
  const shown = grouping ? [grouping] : names;
  const choice = select("by", [["", "Each client"], ...names.map(({ by, title }) => [by, "By " + title.toLowerCase()])], grouping?.by ?? "");
  choice.ariaLabel = "Add the clients up";
  choice.addEventListener("change", () => go(href("clients", choice.value && { by: choice.value })));
  const freshness = h("span");
  const table = new Table({
    caption: "Clients", columns: clientColumns(shown, () => poll.refresh()), controls: [choice, freshness], empty: "No client is connected.",
    key: (/** @type {Row} */ r) => JSON.stringify([r.user, r.client_id, r.address, r.at_gateway]),
    filter: (/** @type {Row} */ r) => [r.user, r.client_id, r.address, ...r.software].join(" "),
    mark: (/** @type {Row} */ r) => (r.holds[0]?.share >= 0.5 ? "warn" : ""),
  });
  const resources = new Table({
    caption: "Scarce resources", columns: resourceColumns, sort: [2, true], empty: "No shared resource is half full.",
    key: (/** @type {Usage} */ u) => `${u.resource} ${u.node}`,
  });
  const footnote = h("p", { class: "dim" });
  main.append(heading("Clients"), h("section", { class: "card" }, table.element), footnote,
    h("section", { class: "card" }, h("h2", {}, "Scarce resources"), resources.element));
  const poll = new Poll("/api/dashboard/clients", grouping && { by: grouping.by }, 3000, (/** @type {Poll} */ p) => {
    put(freshness, p.error + p.age, () => asOfAboveTable(p));
    if (p.value) text(footnote, remarks(p.value));
  });
  table.follow(poll, (listing) => listing.clients.map((/** @type {Row} */ r, /** @type {number} */ i) => ({ ...r, rank: i + 1 })), missingClients);
  resources.follow(poll, (listing) => listing.resources.filter((/** @type {Usage} */ u) => u.waiting > 0 || 2 * u.used >= u.size), (listing) => unasked(listing).join(" "));
  return { title: "Clients", table, update() {}, end: () => poll.end() };
}
