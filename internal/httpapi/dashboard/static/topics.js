import { h, put, badge, bytes, count, href, link, plural, rate, text } from "./dom.js";
import { Poll, store } from "./store.js";
import { Table } from "./table.js";
import { asOf, cutNote, facts, markPartition, odd, partitionColumns, partitionFilter } from "./parts.js";
import { attentionCard } from "./attention.js";
import { heading, session } from "./forms.js";
import { may, mayOnCluster } from "./permissions.js";
import { settingsCard } from "./settings.js";
import { browseLink, createAction, deleteAction, emptyAction, growAction, moveAction, produceAction, protectAction } from "./topic-forms.js";
import { trafficCards } from "./topic-traffic.js";
import { retention, skew } from "./topic-words.js";
import { tiersCard } from "./tiers.js";
import { topicSchemas } from "./schemas.js";

export const topicLink = (name) => link(href("topic", { name }), name);

// topicState names what is wrong with a topic's partitions.
function topicState(t) {
  const troubles = [["bad", t.leaderless, " without a leader"], ["warn", t.under_replicated, " under-replicated"], ["info", t.moving, " moving"]].filter(([, n]) => n);
  return troubles.length ? h("span", { class: "chips" }, troubles.map(([kind, n, what]) => badge(kind, count(n) + what))) : badge("ok", "in sync");
}

// sizeOf is unknown while a partition has no leader to report its part.
const sizeOf = (t) => (t.leaderless ? null : t.bytes);

// topicMarks say what kind of topic it is.
const topicMarks = (t) => [t.mirror_state && badge("info", t.mirror_state), t.internal && badge("plain", "internal"), t.protected && badge("info", "protected")];

const topicKind = (t) => [t.mirror_state, t.internal && "internal", t.protected && "protected"].filter(Boolean).join(" ");

function protection(t) {
  if (t.internal) return "Internal: only the nodes write to it";
  if (t.protected) return badge("info wraps", "protected against deletion");
  if (store.cluster.deletion_disabled) return "The cluster deletes no topics";
  return t.cleanup_policy ? "None" : "–"; // without the permission to see its settings
}

// topicActions leaves out those that the node would refuse because of the topic's kind.
function topicActions({ name, mirror_state: mirrored, protected: guarded, cleanup_policy: cleanup }) {
  const trimmable = !mirrored && (!cleanup || cleanup.includes("delete"));
  return [
    browseLink(name), !mirrored && [produceAction(name), growAction(name)], protectAction(name),
    !guarded && [trimmable && emptyAction(name), !store.cluster.deletion_disabled && deleteAction(name)],
  ];
}

const countNote = () => h("p", { class: "dim" }, "Records are counted by offset, so a compacted or transactional topic holds fewer. Sizes are those of one replica, without tiered storage.");

const moveColumns = () => (session.read_only || !mayOnCluster("alter") ? [] : [{ title: "Change", num: true, value: (p) => p.replicas.join(), show: moveAction }]);

export function topics(main) {
  let counts = new Map(), rates = null;
  const rateColumn = (title, i, write, wide) => {
    const value = (t) => rates && (rates.get(t.name)?.[i] ?? 0);
    return { title, num: true, wide, class: "offsets", value, show: (t) => write(value(t)) };
  };
  const table = new Table({
    caption: "Topics", key: (t) => t.name, filter: (t) => [t.name, t.cleanup_policy, topicKind(t)].join(" "), sort: [1, true],
    empty: session.restricted ? "There are no topics that you may see." : "There are no topics yet.",
    mark: (t) => (t.leaderless ? "bad" : t.under_replicated ? "warn" : ""),
    columns: [
      { title: "Topic", main: true, value: (t) => t.name, sign: topicKind, show: (t) => h("span", {}, topicLink(t.name), topicMarks(t)) },
      { title: "State", value: (t) => t.leaderless * 1e12 + t.under_replicated * 1e6 + t.moving, show: topicState },
      rateColumn("Records/s", 0, rate, false), rateColumn("In/s", 1, bytes, true), rateColumn("Out/s", 2, bytes, true),
      { title: "Records", num: true, wide: true, class: "offsets", value: (t) => counts.get(t.name), show: (t) => count(counts.get(t.name)) },
      { title: "Estimated size", num: true, wide: true, value: sizeOf, show: (t) => bytes(sizeOf(t)) },
      { title: "Partitions", num: true, wide: true, value: (t) => t.partitions, show: (t) => count(t.partitions) },
      { title: "Replicas", num: true, wide: true, value: (t) => t.replication_factor },
      { title: "Cleanup", wide: true, value: (t) => t.cleanup_policy || null },
    ],
  });
  const note = h("div");
  const attention = session.restricted ? attentionCard() : null; // this is their first page
  table.follow(store.under("topic/"));
  main.append(heading("Topics", createAction()), attention?.element ?? "", h("section", { class: "card" }, note, table.element), countNote());
  const polls = [new Poll("/api/dashboard/counts", null, 5000, (p) => {
    counts = new Map(Object.entries(p.value || {}));
    table.element.classList.toggle("stale-offsets", p.stale);
    table.draw();
  }), new Poll("/api/dashboard/rates", null, 5000, ({ value, stale }) => {
    rates = value && !stale ? new Map(Object.entries(value.rates || {})) : null;
    const partial = rates && value.told < value.nodes && "The rates are those of " + value.told + " of " + value.nodes + " nodes.";
    put(note, partial, () => cutNote(partial));
    table.draw();
  })];
  return { title: "Topics", table, update() {}, end() { for (const part of [...polls, attention]) part?.end(); } };
}

// morePartitions says which partitions are not in the state.
export const morePartitions = () => store.cluster.partitions_shown < store.cluster.partitions &&
  "It is made from " + count(store.cluster.partitions_shown) + " of " + count(store.cluster.partitions) + " partitions, those with problems first. A topic’s page shows its own.";

export function topic(main, query) {
  const name = query.get("name") || "";
  const about = h("section", { class: "card" }), live = h("span"), note = h("div");
  let offsets = { start: [], end: [] }, most = 1;
  const at = (list, p) => list[p.partition] ?? null;
  const held = (p) => (at(offsets.start, p) === null || at(offsets.end, p) === null ? null : at(offsets.end, p) - at(offsets.start, p));
  const table = new Table({
    caption: "Partitions of " + name, empty: "The topic has no partitions yet.", key: (p) => String(p.partition), filter: partitionFilter,
    columns: [
      { title: "Partition", main: true, value: (p) => p.partition, show: (p) => link(href("records", { topic: name, partition: p.partition }), String(p.partition)) },
      ...partitionColumns,
      { title: "Start offset", class: "offsets", num: true, wide: true, value: (p) => at(offsets.start, p), show: (p) => count(at(offsets.start, p)) },
      { title: "End offset", class: "offsets", num: true, wide: true, value: (p) => at(offsets.end, p), show: (p) => count(at(offsets.end, p)) },
      { title: "Records", class: "offsets", num: true, value: held, sign: (p) => Math.round(50 * held(p) / most),
        show: (p) => [count(held(p)), h("meter", { class: "wide", "aria-hidden": "true", value: held(p) ?? 0, max: most })] },
      { title: "Estimated size", num: true, wide: true, value: (p) => p.bytes ?? null, show: (p) => bytes(p.bytes) },
      ...moveColumns(),
    ],
  });
  table.mark = markPartition;
  const card = h("section", { class: "card" }, h("div", { class: "head" }, h("h2", {}, "Partitions"), live), note, table.element, countNote());
  const [total, balance, kept] = [1, 2, 3].map(() => h("span", {}, "–"));
  const config = settingsCard({ kind: "topic", name, saved: () => settings.refresh() }), traffic = trafficCards(name), subjects = topicSchemas(name);
  const top = heading(name), cards = h("div", { class: "cards" });
  let configured = "";

  const settings = new Poll("/api/dashboard/settings", { topic: name }, 10000, (p) => p.value && text(kept, retention(p.value)), true);
  config.follow(settings);
  async function readSettings(t) {
    const allowed = await may("describe-configs", "topic", name);
    config.withhold(allowed ? "" : "You need the permission describe-configs on the topic to see its settings.");
    settings.paused = !allowed || !t;
    settings.refresh();
  }
  // The state of a large cluster lacks some partitions. Then the page asks for those of this topic.
  const rest = new Poll("/api/dashboard/topics", { topic: name }, 5000, () => table.reread(), true);
  const lacking = (rows) => (store.get("topic/" + name)?.partitions ?? 0) - rows.length;
  table.follow(store.under("p/" + name + "/"), (rows) => {
    if (rest.paused && lacking(rows) > 0) setTimeout(() => rest.refresh());
    rest.paused = lacking(rows) <= 0;
    return rest.paused || !rest.value || rest.stale ? rows : Object.values(rest.value.set ?? {});
  }, () => lacking(table.rows) > 0 && "It lacks " + plural(lacking(table.rows), "partition") + ".");
  const tick = () => put(live, poll.error + poll.stale + Math.floor(poll.stale ? poll.age / 1000 : 0) + Boolean(poll.value), () => asOf(poll));
  const poll = new Poll("/api/dashboard/offsets", { topic: name }, 2000, (p) => {
    if (p.value) {
      offsets = p.value;
      const each = offsets.end.map((_, partition) => held({ partition })), known = each.length > 0 && !each.includes(null), spread = skew(known ? each : []);
      most = Math.max(1, ...each);
      text(total, count(known ? each.reduce((a, b) => a + b) : null));
      put(balance, spread.text, () => (spread.high ? badge("warn wraps", spread.text) : spread.text));
    }
    table.element.classList.toggle("stale-offsets", p.stale);
    put(note, offsets.cut, () => cutNote(offsets.cut));
    tick();
    table.draw();
  }, true);
  const polls = [poll, ...traffic.polls];
  cards.append(...traffic.elements, card, tiersCard(poll), config.element);
  main.append(top, about, cards);
  return {
    title: name, table, tick,
    update() {
      const t = store.get("topic/" + name), { deletion_disabled, detached } = store.cluster;
      put(top.lastChild, JSON.stringify([t && topicKind(t), t?.cleanup_policy, deletion_disabled]), () => t && topicActions(t));
      put(about, JSON.stringify([t, deletion_disabled, detached]), () => t ? [
        facts([
          ["State", topicState(t)], ["Records", total], ["Estimated size", bytes(sizeOf(t))], ["Partitions", count(t.partitions)], ["Replication factor", count(t.replication_factor)],
          ["Schemas", subjects], ["Protection", protection(t)], ["Retention", kept], ["Skew", balance], ["Id", h("code", {}, t.id)],
          t.mirror_state && ["Mirror", badge("info", t.mirror_state + ", read-only")],
        ]),
      ] : h("p", { class: "none" }, detached ? "This node knows no topic of this name, but it cannot reach the cluster’s metadata." :
        "There is no topic of this name" + (session.principal ? " that you may see." : ".")));
      for (const p of polls) if (p.paused !== (p.paused = !t)) p.refresh();
      cards.hidden = !t;
      if (configured !== (configured = JSON.stringify(t ? t.config || {} : null))) readSettings(t);
    },
    end() { for (const part of [...polls, rest, settings, traffic]) part.end(); },
  };
}

export function partitions(main, query) {
  const only = h("input", { type: "checkbox", id: "only", onchange() {
    history.replaceState(history.state, "", href("partitions", only.checked && { odd: 1 }));
    table.reread();
  } });
  only.checked = query.has("odd");
  const table = new Table({
    caption: "Partitions", key: (p) => p.topic + "/" + p.partition, filter: partitionFilter, empty: "There are none.",
    controls: h("label", { for: "only" }, only, " only partitions with problems"),
    columns: [
      { title: "Partition", main: true, value: (p) => p.topic + "/" + p.partition, show: (p) => h("span", {}, topicLink(p.topic), "/" + p.partition) },
      ...partitionColumns,
      { title: "Estimated size", num: true, wide: true, value: (p) => p.bytes ?? null, show: (p) => bytes(p.bytes) },
      ...moveColumns(),
    ],
  });
  table.mark = markPartition;
  table.follow(store.under("p/"), (all) => (only.checked ? all.filter(odd) : all), morePartitions);
  main.append(h("h1", {}, "Partitions"), h("section", { class: "card" }, table.element),
    h("p", { class: "dim" }, "Filter by name, or by terms such as leader:2, node:3, down:1, under-replicated and moving. All terms must match."));
  return { title: "Partitions", table, update() {} };
}
