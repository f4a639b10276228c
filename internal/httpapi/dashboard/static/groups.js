import { h, put, badge, count, href, link } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { asOfAboveTable, nodeLink } from "./parts.js";
import { go } from "./forms.js";
import { groupHeading } from "./group-forms.js";
import { behindColumn, groupMark, progressCards, verdictColumn } from "./progress.js";
import { topicLink } from "./topics.js";

/** @param {{group: string, group_type?: string}} g */
export const isQueue = (g) => g.group_type === "share";

/** @param {{group: string}} g */
export const groupLink = (g) => link(href(isQueue(g) ? "queue" : "group", { name: g.group }), g.group || "(no name)");

export const stateBadge = (state) => badge(state === "Stable" || state === "Empty" ? "plain" : "info", state);

const partitionsText = (of) => Object.entries(of || {}).sort().map(([t, p]) => t + ":" + p.join(",")).join(" ") || "–";

/** @param {{topic: string, partition: number}} o */
export const partitionName = (o) => o.topic + "/" + o.partition;

/** @type {import("./table.js").Column<{topic: string, partition: number}>} */
export const partitionColumn = { title: "Partition", main: true, value: partitionName, show: (o) => h("span", {}, topicLink(o.topic), "/" + o.partition) };

// watched puts how old an answer is into an element.
const watched = (e, p) => put(e, p.error + Math.floor(p.stale ? p.age / 1000 : 0) + p.stale + Boolean(p.value), () => asOfAboveTable(p));

export const groups = (main) => list(main, false);
export const queues = (main) => list(main, true);

/**
 * Lists consumer groups or queues, those in trouble first.
 * @param {HTMLElement} main
 * @param {boolean} shared
 */
function list(main, shared) {
  const live = h("span"), title = shared ? "Queues" : "Groups";
  const table = new Table({
    caption: title, key: (g) => g.group, filter: true, sort: [1, true], mark: groupMark, controls: live,
    empty: shared ? "There are no queues. A queue is a share group: it appears when its first worker joins." : "There are no groups.",
    columns: [
      { title: shared ? "Queue" : "Group", order: "name", main: true, value: (g) => g.group, show: groupLink },
      verdictColumn,
      { title: "Lag", order: "lag", num: true, value: (g) => g.lag, sign: (g) => g.unknown, show: (g) => h("span", {}, count(g.lag), g.unknown > 0 && badge("plain", "+ " + g.unknown + " unknown")) },
      behindColumn,
      { title: shared ? "Workers" : "Members", num: true, wide: true, value: (g) => g.members },
      { title: "Topics", order: "topics", wide: true, value: (g) => g.topics?.join() || null,
        show: (g) => (g.topics?.length ? [g.topics.slice(0, 3).map((t, i) => [i > 0 && ", ", topicLink(t)]), g.topics.length > 3 && " and " + (g.topics.length - 3) + " more"] : "–") },
      { title: "State", order: "state", wide: true, value: (g) => g.state, show: (g) => stateBadge(g.state) },
      !shared && { title: "Protocol", order: "protocol", wide: true, value: (g) => g.group_type || null },
      { title: "Coordinator", order: "coordinator", num: true, wide: true, value: (g) => g.coordinator, show: (g) => nodeLink(g.coordinator) },
    ].filter(Boolean),
  });
  main.append(h("h1", {}, shared ? "Queues" : "Consumer groups"), h("section", { class: "card" }, table.element),
    h("p", { class: "dim" }, "Lag counts the records that are not yet processed. Behind is the age of the oldest of them."));
  const poll = new Poll("/api/dashboard/groups", { kind: shared ? "queue" : "group" }, 2000, (p) => watched(live, p));
  table.followPages(poll, (page) => page.groups);
  return { title, table, update() {}, tick: () => watched(live, poll), end: () => poll.end() };
}

/**
 * @param {string} caption
 * @param {string} empty
 * @param {ReturnType<typeof progressCards>} progress
 */
export const membersTable = (caption, empty, progress) => new Table({
  caption, key: (m) => m.member_id, empty, mark: progress.markMember, sort: [1, true],
  columns: [
    { title: "Member", main: true, value: (m) => m.member_id, sign: (m) => m.instance_id, show: (m) => [m.member_id, m.instance_id && h("p", { class: "meaning" }, "instance " + m.instance_id)] },
    progress.stuckMember,
    { title: "Client", value: (m) => m.client_id },
    { title: "Host", wide: true, value: (m) => m.host },
    { title: "Protocol", wide: true, value: (m) => m.protocol || "classic" },
    { title: "Assigned", value: (m) => partitionsText(m.assigned) + (m.target ? " → " + partitionsText(m.target) : "") },
  ],
});

export function group(main, query) {
  const name = query.get("name") || "", progress = progressCards(), members = membersTable("Members", "The group has no members.", progress);
  const offsets = new Table({
    caption: "Offsets", key: partitionName, filter: (o) => partitionName(o) + " " + (o.member_id || ""), mark: progress.markPartition, sort: [5, true],
    empty: "The group has no committed offsets and no assignments.",
    columns: [
      partitionColumn,
      { title: "Committed", num: true, wide: true, value: (o) => o.committed, show: (o) => count(o.committed) },
      { title: "End", num: true, wide: true, value: (o) => o.end, show: (o) => count(o.end) },
      { title: "Lag", num: true, value: (o) => o.lag, show: (o) => count(o.lag) },
      progress.ageColumn,
      progress.stuckPartition,
      { title: "Member", wide: true, value: (o) => o.member_id || null },
    ],
  });
  const cards = h("div", { class: "cards", hidden: true }, progress.elements[1],
    h("section", { class: "card" }, h("h2", {}, "Partitions"), offsets.element), h("section", { class: "card" }, h("h2", {}, "Members"), members.element));
  main.append(groupHeading("group", name, () => poll.value?.offsets || []), progress.elements[0], cards);
  const poll = new Poll("/api/dashboard/group", { name }, 2000, ({ value: g }) => {
    progress.tick(poll);
    if (!g) return;
    if (g.group_type === "share") return go(href("queue", { name }), true);
    cards.hidden = false;
    progress.update(g, [["Members", count(g.members.length)], ["State", stateBadge(g.state)],
      ["Protocol", [g.group_type, g.protocol_type !== "consumer" && g.protocol_type, g.protocol].filter(Boolean).join(", ")], ["Coordinator", nodeLink(g.coordinator)]]);
  });
  members.follow(poll, (g) => g.members);
  offsets.follow(poll, (g) => g.offsets);
  return { title: "Group " + name, table: offsets, update() {}, tick: () => progress.tick(poll), end() { poll.end(); progress.end(); } };
}
