import { h, count, plural, text, time } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { groupLink, isQueue } from "./groups.js";
import { failureKinds, groupMark, mayBeStalled, sentence, suspicion, verdictColumn } from "./progress.js";

/** @typedef {import("./progress.js").Listed} Listed */
/** @typedef {{groups: Listed[], checked: number, unjudged: number}} Page */

/** @param {Listed} g */
const reasons = (g) => [
  g.progress?.verdict === "stalled" && g.progress.reason && sentence(g.progress.reason),
  g.progress?.warning && sentence(g.progress.warning),
  mayBeStalled(g) && suspicion,
  ...failureKinds.map(([kind, words]) => g.failures?.[kind] && sentence(`it has ${words}, the latest at ${time(g.failures[kind])}`)),
].filter(Boolean).join(" ");

/** @type {import("./table.js").Column<Listed>[]} */
const columns = [
  { title: "Group", order: "name", main: true, value: (g) => g.group, show: (g) => [groupLink(g), isQueue(g) && h("span", { class: "dim" }, " (queue)")] },
  verdictColumn,
  { title: "Reason", class: "prose", value: reasons },
];

/** The card that lists stalled groups, groups that lose records, and queues whose jobs fail. */
export function attentionCard() {
  const unjudged = h("p", { class: "dim" });
  const table = new Table({ caption: "Needs attention", columns, sort: [1, true], pageSize: 10, key: (g) => `group ${g.group}`, mark: groupMark });
  const poll = new Poll("/api/dashboard/groups", { attention: 1 }, 3000, () => {
    /** @type {?Page} */
    const page = poll.value;
    if (!page) return;
    table.empty = page.unjudged ? "No group or queue is known to need attention." : "No group or queue needs attention.";
    text(unjudged, page.unjudged ? `The verdict is unknown for ${count(page.unjudged)} of ${plural(page.checked, "group or queue", "groups and queues")}.` : "");
    unjudged.hidden = !page.unjudged;
  });
  table.followPages(poll, (/** @type {Page} */ page) => page.groups);
  return {
    element: h("section", { class: "card", id: "attention" }, h("h2", {}, "Needs attention"), table.element, unjudged),
    end: () => poll.end(),
  };
}
