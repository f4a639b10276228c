import { h, put, badge, bytes, count, href, link, rate, text } from "./dom.js";
import { Poll, store } from "./store.js";
import { Table } from "./table.js";
import { asOf, cutNote, facts, markPartition, odd, partitionColumns, partitionFilter } from "./parts.js";
import { heading, session } from "./forms.js";
import { browseLink, createAction, deleteAction, emptyAction, growAction, moveAction, produceAction, settings } from "./topic-forms.js";
import { tiersCard } from "./tiers.js";
import { topicSchemas } from "./schemas.js";

export const topicLink = (name) => link(href("topic", { name }), name);

const bad = (n, kind) => (n ? badge(kind, count(n)) : "0");

const countNote = () => h("p", { class: "dim" }, "Records are counted by offset, so a compacted or transactional topic holds fewer. Sizes are those of one replica, without tiered storage.");

const moveColumns = () => (session.read_only || session.restricted ? [] : [{ title: "Change", num: true, value: (p) => p.replicas.join(), show: moveAction }]);

export function topics(main) {
  let counts = new Map();
  const table = new Table({
    caption: "Topics", key: (t) => t.name, filter: (t) => t.name, empty: session.restricted ? "There are no topics that you may see." : "There are no topics yet.",
    columns: [
      { title: "Topic", main: true, value: (t) => t.name, sign: (t) => t.mirror_state,
        show: (t) => h("span", {}, topicLink(t.name), t.mirror_state && badge("info", t.mirror_state), t.name.startsWith("__") && badge("plain", "internal")) },
      { title: "Records", num: true, class: "offsets", value: (t) => counts.get(t.name), show: (t) => count(counts.get(t.name)) },
      { title: "Partitions", num: true, wide: true, value: (t) => t.partitions, show: (t) => count(t.partitions) },
      { title: "Replicas", num: true, wide: true, value: (t) => t.replication_factor },
      { title: "No leader", num: true, value: (t) => t.leaderless, show: (t) => bad(t.leaderless, "bad") },
      { title: "Under-replicated", num: true, value: (t) => t.under_replicated, show: (t) => bad(t.under_replicated, "warn") },
      { title: "Moving", num: true, wide: true, value: (t) => t.moving, show: (t) => bad(t.moving, "info") },
      { title: "Estimated size", num: true, wide: true, value: (t) => t.bytes, show: (t) => bytes(t.bytes) },
    ],
  });
  table.mark = (t) => (t.leaderless ? "bad" : t.under_replicated ? "warn" : "");
  main.append(heading("Topics", createAction()), h("section", { class: "card" }, table.element), countNote());
  const poll = new Poll("/api/dashboard/counts", null, 5000, (p) => {
    counts = new Map(Object.entries(p.value || {}));
    table.element.classList.toggle("stale-offsets", p.stale);
    table.draw();
  });
  return { title: "Topics", table, end: () => poll.end(), update: (changed) => relevant(changed, "topic/") && table.set(store.all("topic/")) };
}

const relevant = (changed, prefix) => !changed || [...changed].some((k) => k.startsWith(prefix));

// more says which partitions are not in the state.
const more = () => (store.cluster.partitions_shown < store.cluster.partitions ?
  "Of " + count(store.cluster.partitions) + " partitions " + count(store.cluster.partitions_shown) + " are shown, those with problems first; raftsman partition list shows all." : "");

export function topic(main, query) {
  const name = query.get("name") || "";
  const about = h("section", { class: "card" }), live = h("span"), note = h("div");
  let offsets = { start: [], end: [] };
  const at = (list, p) => list[p.partition] ?? null;
  const held = (p) => (at(offsets.start, p) === null || at(offsets.end, p) === null ? null : at(offsets.end, p) - at(offsets.start, p));
  const table = new Table({
    caption: "Partitions of " + name, key: (p) => String(p.partition), filter: partitionFilter,
    columns: [
      { title: "Partition", main: true, value: (p) => p.partition, show: (p) => link(href("records", { topic: name, partition: p.partition }), String(p.partition)) },
      ...partitionColumns,
      { title: "Start offset", class: "offsets", num: true, wide: true, value: (p) => at(offsets.start, p), show: (p) => count(at(offsets.start, p)) },
      { title: "End offset", class: "offsets", num: true, wide: true, value: (p) => at(offsets.end, p), show: (p) => count(at(offsets.end, p)) },
      { title: "Records", class: "offsets", num: true, value: held, show: (p) => count(held(p)) },
      { title: "Estimated size", num: true, wide: true, value: (p) => p.bytes ?? null, show: (p) => bytes(p.bytes) },
      ...moveColumns(),
    ],
  });
  table.mark = markPartition;
  const card = h("section", { class: "card" }, h("div", { class: "head" }, h("h2", {}, "Partitions"), live), note, table.element, countNote());
  const config = settings(name), total = h("span", {}, "–"), speed = h("span", {}, "–"), readers = h("span", {}, "–");
  const tiers = tiersCard(), subjects = topicSchemas(name);
  let configured = "";
  main.append(heading(name, browseLink(name), produceAction(name), growAction(name), emptyAction(name), deleteAction(name)), about, card, tiers.element, config.element);
  const groups = new Poll("/api/dashboard/groups", null, 10000, (p) => {
    const names = p.value ? p.value.groups.filter((g) => (g.topics || []).includes(name)).map((g) => g.group) : [];
    put(readers, JSON.stringify([names, Boolean(p.value)]), () => (names.length ? names.map((g, i) => [i > 0 && ", ", link(href("group", { name: g }), g)]) : p.value ? "none" : "–"));
  });
  const rows = () => store.all("p/" + name + "/").filter((p) => p.topic === name);
  const poll = new Poll("/api/dashboard/offsets", { topic: name }, 2000, (p) => {
    if (p.value && p.value.at !== offsets.at) {
      const perSecond = growth(offsets, p.value);
      put(speed, String(perSecond), () => rate(perSecond));
      offsets = p.value;
      const each = offsets.end.map((_, partition) => held({ partition }));
      text(total, count(!each.length || each.includes(null) ? null : each.reduce((a, b) => a + b)));
    }
    table.element.classList.toggle("stale-offsets", p.stale);
    tiers.update(offsets, p.stale);
    put(note, more() + (offsets.cut || ""), () => [cutNote(more()), cutNote(offsets.cut)]);
    put(live, p.error + p.stale + Math.floor(p.stale ? p.age / 1000 : 0) + Boolean(p.value), () => asOf(p));
    table.draw();
  }, !store.get("topic/" + name));
  return {
    title: name, table,
    update(changed) {
      const t = store.get("topic/" + name);
      put(about, JSON.stringify(t || null), () => t ? [
        facts([
          ["Records", total], ["Partitions", count(t.partitions)], ["Replication factor", count(t.replication_factor)], ["Without a leader", bad(t.leaderless, "bad")],
          ["Under-replicated", bad(t.under_replicated, "warn")], ["Moving", bad(t.moving, "info")], ["Estimated size", bytes(t.bytes)],
          ["Records/s", speed], ["Consumer groups", readers], ["Schemas", subjects], ["Id", h("code", {}, t.id)],
          t.mirror_state && ["Mirror", badge("info", t.mirror_state + ", read-only")],
        ]),
      ] : h("p", { class: "none" }, "There is no topic of this name" + (session.principal ? " that you may see." : ".")));
      poll.paused = !t;
      config.element.hidden = !t;
      if (t && configured !== (configured = JSON.stringify(t.config || {}))) config.refresh();
      if (relevant(changed, "p/" + name + "/")) table.set(rows());
    },
    tick: () => put(live, poll.error + poll.stale + Math.floor(poll.stale ? poll.age / 1000 : 0) + Boolean(poll.value), () => asOf(poll)),
    end() { poll.end(); groups.end(); },
  };
}

// growth is how many offsets a second were added between two answers; null if that is not known.
function growth(before, now) {
  if (!now.end.length || before.end.length !== now.end.length || [...before.end, ...now.end].includes(null)) return null;
  return Math.max(0, now.end.reduce((sum, end, i) => sum + end - before.end[i], 0)) * 1000 / (now.at - before.at);
}

export function partitions(main, query) {
  const only = h("input", { type: "checkbox", id: "only", onchange: () => table.set(rows()) });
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
  const note = h("div");
  main.append(h("h1", {}, "Partitions"), h("section", { class: "card" }, note, table.element),
    h("p", { class: "dim" }, "Filter by name, or by terms such as leader:2, node:3, down:1, under-replicated and moving. All terms must match."));
  const rows = () => store.all("p/").filter((p) => !only.checked || odd(p));
  return {
    title: "Partitions", table,
    update(changed) {
      put(note, more(), () => cutNote(more()));
      if (relevant(changed, "p/")) table.set(rows());
    },
  };
}
