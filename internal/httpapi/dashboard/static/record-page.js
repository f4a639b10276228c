import { h, href, link } from "./dom.js";
import { record, recordHeadings } from "./record.js";
import { searchEvents } from "./search-stream.js";

/** The time in ms by which a producer's clock may be ahead of the cluster's. */
const clockSkew = 1000;

/**
 * Says why a record is not the one that an address means, if it is not.
 * @param {{time: number, value?: ?{bytes: number}}} r
 * @param {Record<string, string>} q may have the record's time, its value's size, and when it failed as a job
 */
function whyAnother(r, { time, size, failed }) {
  const differs = (time && String(r.time) !== time) || (size && String(r.value?.bytes) !== size);
  if (differs) return "The record is gone. Its offset has another record now, so the topic was deleted and created again, or restored.";
  const isNewer = failed && r.time > Number(failed) + clockSkew;
  return isNewer && "The record at this offset is newer than the job's dead letter. So the job is gone and its topic was created again, unless its producer dates records ahead.";
}

/**
 * Shows the one record that a link names, or why it is gone. It never shows another.
 * @param {string} topic
 * @param {Record<string, string>} q the page's query
 */
export function oneRecord(topic, q) {
  const title = h("h2", {}, `Partition ${q.partition}, offset ${q.at}`);
  const { one, time, size, failed, ...fromHere } = q;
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
      const why = whyAnother(e.record, q);
      if (why) gone(why);
      else card.append(recordHeadings(), h("ol", { class: "records" }, record(topic, e.record, true)));
    }
  }
  load().catch((err) => card.append(h("p", { class: "problem", role: "alert" }, err.message)));
  return { card, end: () => left.abort() };
}
