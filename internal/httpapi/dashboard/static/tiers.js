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
  { title: "Local start offset", num: true, wide: true, value: (p) => p.local_start, show: (p) => count(p.local_start) },
  { title: "Remote end offset", num: true, wide: true, value: (p) => p.remote_end, show: (p) => count(p.remote_end) },
  { title: "Local size", num: true, value: (p) => p.local_bytes, show: (p) => bytes(p.local_bytes) },
  { title: "Remote size", num: true, value: (p) => p.remote_bytes, show: (p) => bytes(p.remote_bytes) },
  { title: "Upload lag", num: true, value: (p) => p.upload_lag_bytes, show: lag, sign: lag },
];

/** @typedef {{tiers?: Sizes & {unknown_partitions: number}, partition_tiers?: Record<string, PartitionTiers>}} Offsets */

/** @param {Offsets} offsets */
const rows = (offsets) => Object.entries(offsets.partition_tiers ?? {}).map(([partition, p]) => ({ ...p, partition: Number(partition) }));

/** @param {Offsets} offsets */
const missing = ({ tiers }) => tiers?.unknown_partitions && `It lacks ${plural(tiers.unknown_partitions, "partition")} without a leader that responds.`;

/**
 * Shows where a topic's records are. It is empty and hidden unless the topic is tiered.
 * @param {import("./store.js").Source} source of the topic's offsets
 */
export function tiersCard(source) {
  const table = new Table({ caption: "Tiered storage by partition", columns, key: (/** @type {Row} */ p) => String(p.partition) });
  const totals = h("div"), element = h("section", { class: "card", hidden: true });
  table.follow(source, rows, missing);
  source.listen(() => {
    /** @type {Offsets} */
    const { tiers } = source.value ?? {};
    element.hidden = !tiers;
    if (!tiers) return;
    put(element, "tiered", () => [h("h2", {}, "Tiered storage"), totals, table.element,
      h("p", { class: "dim" }, "Local sizes are those of one replica. An uploaded segment counts in both sizes until local retention removes it.")]);
    put(totals, JSON.stringify(tiers), () => facts([
      ["Local size", bytes(tiers.local_bytes)], ["Remote size", bytes(tiers.remote_bytes)], ["Upload lag", lag(tiers)],
      tiers.unknown_partitions > 0 && ["Not counted", plural(tiers.unknown_partitions, "partition")],
    ]));
  });
  return element;
}
