import { h, put, bytes, count, plural, span } from "./dom.js";
import { Table } from "./table.js";
import { facts } from "./parts.js";

/** @typedef {{local_bytes: number, remote_bytes: number, upload_lag_bytes: number, upload_lag_seconds: number}} Sizes */
/** @typedef {Sizes & {local_start: number, remote_end: number}} PartitionTiers */
/** @typedef {PartitionTiers & {partition: number}} Row */

/** @param {Sizes} s */
const lag = (s) => (s.upload_lag_bytes ? `${bytes(s.upload_lag_bytes)}, ${span(s.upload_lag_seconds * 1000)}` : "none");

/** @type {import("./table.js").Column<Row>[]} */
const columns = [
  { title: "Partition", main: true, value: (p) => p.partition },
  { title: "Local start offset", class: "offsets", num: true, wide: true, value: (p) => p.local_start, show: (p) => count(p.local_start) },
  { title: "Remote end offset", class: "offsets", num: true, wide: true, value: (p) => p.remote_end, show: (p) => count(p.remote_end) },
  { title: "Local size", class: "offsets", num: true, value: (p) => p.local_bytes, show: (p) => bytes(p.local_bytes) },
  { title: "Remote size", class: "offsets", num: true, value: (p) => p.remote_bytes, show: (p) => bytes(p.remote_bytes) },
  { title: "Upload lag", class: "offsets", num: true, value: (p) => p.upload_lag_bytes, show: lag, sign: lag },
];

// tiersCard shows where a topic's records are. It is empty and hidden unless the topic is tiered.
export function tiersCard() {
  const table = new Table({
    caption: "Tiered storage by partition", columns, key: (/** @type {Row} */ p) => String(p.partition),
    sort: null, filter: null, empty: "", controls: null,
  });
  const totals = h("div"), element = h("section", { class: "card", hidden: true });
  return {
    element,
    /**
     * @param {{tiers?: Sizes & {unknown_partitions: number}, partition_tiers?: Record<string, PartitionTiers>}} offsets
     * @param {boolean} stale
     */
    update({ tiers, partition_tiers = {} }, stale) {
      element.hidden = !tiers;
      if (!tiers) return;
      put(element, "tiered", () => [h("h2", {}, "Tiered storage"), totals, table.element,
        h("p", { class: "dim" }, "Local sizes are those of one replica. An uploaded segment counts in both sizes until local retention removes it.")]);
      put(totals, JSON.stringify(tiers), () => facts([
        ["Local size", bytes(tiers.local_bytes)], ["Remote size", bytes(tiers.remote_bytes)], ["Upload lag", lag(tiers)],
        tiers.unknown_partitions > 0 && ["Not counted", plural(tiers.unknown_partitions, "partition")],
      ]));
      table.element.classList.toggle("stale-offsets", stale);
      table.set(Object.entries(partition_tiers).map(([partition, p]) => ({ ...p, partition: Number(partition) })));
    },
  };
}
