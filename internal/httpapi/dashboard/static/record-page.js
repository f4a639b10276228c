import { h, href, link } from "./dom.js";
import { record, recordHeadings } from "./record.js";
import { searchEvents } from "./search-stream.js";

/**
 * Shows the one record that a link names, or why it is gone. It never shows another.
 * @param {string} topic
 * @param {Record<string, string>} q the page's query; its time, if any, is the record's timestamp
 */
export function oneRecord(topic, q) {
  const title = h("h2", {}, `Partition ${q.partition}, offset ${q.at}`);
  const { one, time, ...fromHere } = q;
  const card = h("section", { class: "card" }, h("div", { class: "bar status" }, title, h("span", { class: "grow" }), link(href("records", fromHere), "Browse from this offset")));
  const left = new AbortController();
  /** @param {string} why */
  const gone = (why) => card.append(h("p", { class: "none gone", role: "status" }, why));

  async function load() {
    const request = { topic, partition: q.partition ? Number(q.partition) : null, from: q.at, exact: true, read_committed: q.isolation !== "read_uncommitted" };
    for await (const e of searchEvents(request, left.signal)) {
      if (e.error) throw new Error(e.error);
      if (e.gone) gone(e.gone);
      if (!e.record) continue;
      if (time && String(e.record.time) !== time) gone("The record is gone. Its offset has another record now, so the topic was deleted and created again, or restored.");
      else card.append(recordHeadings(), h("ol", { class: "records" }, record(topic, e.record, true)));
    }
  }
  load().catch((err) => card.append(h("p", { class: "problem", role: "alert" }, err.message)));
  return { card, end: () => left.abort() };
}
