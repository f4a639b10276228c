import { h, put, badge, bytes, count, href, plural, span } from "./dom.js";
import { Poll, store } from "./store.js";
import { asOf, cutNote } from "./parts.js";
import { field, go, heading, input, select, valuesOf } from "./forms.js";
import { needs } from "./permissions.js";
import { produceAction } from "./topic-forms.js";
import { topicLink } from "./topics.js";
import { record, recordHeadings } from "./record.js";
import { oneRecord } from "./record-page.js";
import { askExport } from "./export.js";
import { kept } from "./kept.js";
import { placeFields } from "./place.js";
import { absenceNotes, searchEvents } from "./search-stream.js";

const starts = [["latest", "the latest"], ["start", "the beginning"], ["offset", "an offset"], ["time", "a time"], ["end", "now on"]];
const maxKept = 1000; // records on the page

// records browses, searches and follows a topic. The address holds all that was asked for.
export function records(main, query) {
  const q = Object.fromEntries(query), topic = q.topic || "";
  const filtered = Boolean(q.key || q.value || q.field || q.header);
  if (!starts.some(([name]) => name === q.from) || q.from === "latest") q.from = filtered ? "start" : "latest";
  const { form, place, exportButton } = searchForm(topic, q);
  let results;
  if (q.one) results = oneRecord(topic, q);
  else if (q.from === "latest") results = latest(topic, q);
  else results = kept(() => search(topic, q, pinned(place, q, form)));
  main.append(heading(["Records of ", topicLink(topic)], !q.one && needs("read", "topic", topic, exportButton), produceAction(topic)),
    h("section", { class: "card" }, form), results.card);
  addEventListener("pagehide", results.end);
  return {
    title: "Records of " + topic, search: form.elements.key, update() {}, tick: results.tick,
    end() {
      results.end();
      removeEventListener("pagehide", results.end);
    },
  };
}

// searchForm leads to the address of what it says. So does Export, which then saves that search.
function searchForm(topic, q) {
  const partitions = store.get("topic/" + topic)?.partitions || 0, hint = "text, or /regexp/";
  const place = placeFields("From", starts, q), noExport = h("p", { class: "problem", role: "alert" }, "An export has only records that exist. Under From, choose where it begins.");
  const addressOf = (values) => href("records", Object.entries({ topic, ...values }).filter(([, v]) => v));
  const withValues = (use) => async (e) => {
    e.preventDefault();
    noExport.remove();
    const values = valuesOf(form), start = await place.read().catch(() => null); // its field shows the problem
    const wanted = form.isConnected && !document.querySelector("dialog[open]"); // not after leaving, or a second time
    if (start && wanted) use({ ...values, at: start.at }, start);
  };
  const form = h("form", { class: "search", role: "search", onsubmit: withValues((values) => go(addressOf(values))) },
    h("div", { class: "columns" }, field("Key contains", input("key", { value: q.key, placeholder: hint })), field("Value contains", input("value", { value: q.value, placeholder: hint })),
      field("Field of the value", input("field", { value: q.field, placeholder: "customer.city=Paris && total>100" })), field("Header", input("header", { value: q.header, placeholder: "name=text" }))),
    field("Partition", select("partition", [["", "all"], ...Array.from({ length: partitions }, (_, i) => String(i))], q.partition || "")),
    place.elements, field("Isolation level", select("isolation", [["", "committed"], ["read_uncommitted", "uncommitted"]], q.isolation === "read_uncommitted" ? q.isolation : "")),
    h("label", { class: "check" }, h("input", { type: "checkbox", name: "follow", checked: Boolean(q.follow) || q.from === "end" }), " Follow new records"),
    h("button", { type: "submit", class: "primary" }, "Search"));
  const searched = addressOf({ ...valuesOf(form), at: "" });
  // An export changes nothing, so a read-only console has it too.
  const exportButton = h("button", { type: "button", "data-action": "Export", onclick: withValues((values, start) => {
    if (values.from === "end") return form.append(noExport);
    const unchanged = addressOf({ ...values, at: "" }) === searched && (values.at ?? null) === new URLSearchParams(location.search).get("at");
    if (!unchanged) go(addressOf(values));
    askExport(request(topic, values, start), start.words ?? "the beginning");
  }) }, "Export");
  return { form, place, exportButton };
}

// pinned reads the start that the address gives, and replaces a time in it by the instant that it stands for.
async function pinned(place, q, form) {
  const start = await place.read();
  if (start.at && start.at !== q.at && form.isConnected) {
    const query = new URLSearchParams(location.search);
    query.set("at", start.at);
    history.replaceState(history.state, "", href("records", query));
    place.pin(q.at, start);
  }
  return start;
}

/**
 * Turns the page's query into a search.
 * @param {string} topic
 * @param {Record<string, string>} q
 * @param {import("./place.js").Place} start
 */
const request = (topic, q, start) => ({
  topic, partition: q.partition ? Number(q.partition) : null, from: q.from === "latest" ? "start" : start.where,
  key: q.key, value: q.value, field: q.field, header: q.header, read_committed: q.isolation !== "read_uncommitted",
});

function resultCard() {
  const status = h("div", { class: "bar status" }), note = h("div", { class: "notes" }), list = h("ol", { class: "records" });
  return { status, note, list, card: h("section", { class: "card" }, status, note, recordHeadings(), list) };
}

// latest shows the last 50 records, and keeps them current.
function latest(topic, q) {
  const { card, status, note, list } = resultCard();
  const age = h("span"), lines = new Map();
  const pause = h("button", { type: "button", class: "quiet", "aria-pressed": "false", onclick: () => {
    poll.paused = !poll.paused;
    pause.setAttribute("aria-pressed", String(poll.paused));
    show();
  } }, "Pause");
  status.append(h("h2", {}, "The latest records"), age, h("span", { class: "grow" }), pause);
  const show = () => put(age, poll.error + poll.stale + poll.paused + Boolean(poll.value) + Math.floor(poll.age / 1000) * Number(poll.stale || poll.paused), () =>
    poll.paused ? badge("old", "paused " + span(poll.age) + " ago") : asOf(poll));
  const poll = new Poll("/api/dashboard/records", { topic, partition: q.partition || -1, isolation: q.isolation || "", count: 50 }, 1000, (p) => {
    if (p.value && !p.error && !p.paused) {
      const none = !p.value.cut && !p.value.records.length, keep = new Set();
      put(note, (p.value.cut || "") + none, () => (none ? h("p", { class: "none" }, "There are no records yet.") : cutNote(p.value.cut)));
      let at = list.firstChild;
      for (const r of p.value.records) {
        const key = String([r.partition, r.offset, Boolean(r.key?.error), Boolean(r.value?.error)]); // drawn again once it is decoded
        keep.add(key);
        if (!lines.has(key)) lines.set(key, record(topic, r));
        if (lines.get(key) === at) at = at.nextSibling;
        else list.insertBefore(lines.get(key), at);
      }
      for (const [key, li] of lines) if (!keep.has(key)) { li.remove(); lines.delete(key); }
    }
    list.classList.toggle("stale", p.stale);
    show();
  });
  return { card, tick: show, end: () => poll.end() };
}

const endings = { complete: "The search is complete.", limit: "There may be more.", bytes: "A search reads at most 4 GiB at a time.", stopped: "Stopped." };

// ending calls a search complete only if it has checked every record of the topic.
function ending(end, partial, q, start) {
  if (end !== "complete") return endings[end];
  if (partial) return "Some records could not be searched, so matches may be missing.";
  if (q.from === "start" && !q.partition) return endings.complete;
  return "Searched " + (q.partition ? "partition " + q.partition + " " : "") + "from " + (start.words ?? "the beginning") + " to the end" +
    (q.from === "offset" ? ", as far as those offsets exist." : ".");
}

// search has the node read the topic. Leaving the page ends the request, and so the reading.
function search(topic, q, pendingStart) {
  const { card, status, note, list } = resultCard();
  const follow = Boolean(q.follow) || q.from === "end";
  const bar = h("progress", { "aria-label": "Searched" }), said = h("span", { role: "status" });
  const button = h("button", { type: "button", onclick: () => (running ? running.abort() : run()) });
  status.append(bar, said, h("span", { class: "grow" }), button);
  let running = null, next = null, found = 0, scanned = 0, read = 0;
  let topicID = "", partial = false, warnings = []; // of the requests that this one continues
  let start = null, absent = null; // the fields and headers that no request has seen

  function progress(e) {
    if (!e.end) return e.total === undefined ? "Starting …" : follow ? "Following …" : "Searching …";
    return [...absenceNotes(absent ?? []), ending(e.end, partial || e.partial, q, start) ?? ""].join(" ");
  }

  function tell(e) {
    bar.max = e.total || 1;
    bar.value = e.end === "complete" ? bar.max : e.done || 0;
    status.dataset.end = e.end === "complete" && (partial || e.partial) ? "partial" : e.end || "";
    said.textContent = plural(found, "match", "matches") + " in " + plural(scanned + e.scanned, "record") + ", " + bytes(read + e.bytes) + ". " + progress(e);
    button.textContent = e.end ? (next ? "Continue" : "Search again") : "Stop";
    button.hidden = e.end === "complete";
    const notes = [...(e.instants || []), ...warnings, ...(e.warnings || []), found > maxKept && "The page lists only the last " + count(maxKept) + " matches."];
    put(note, String([e.error, notes]), () => [e.error && h("p", { class: "problem", role: "alert" }, e.error), notes.map(cutNote)]);
  }

  function add(r) {
    const li = record(topic, r);
    let before = null;
    if (follow) before = list.firstChild;
    else for (let at = list.lastChild; at && at.dataset.time > r.time && !at.dataset.key.startsWith(r.partition + "/"); at = at.previousSibling) before = at;
    list.insertBefore(li, before);
    if (++found > maxKept) (follow ? list.lastChild : list.firstChild).remove();
  }

  async function run() {
    const mine = (running = new AbortController());
    if (!next) {
      list.replaceChildren();
      found = scanned = read = 0;
      [partial, warnings] = [false, []];
      absent = null;
    }
    let state = { scanned: 0, bytes: 0 };
    tell(state);
    try {
      start = await pendingStart;
      for await (const e of searchEvents({ ...request(topic, q, start), next, topic_id: next && topicID, follow }, mine.signal)) {
        if (e.record) add(e.record);
        else tell((state = e));
      }
    } catch (err) {
      state = { ...state, ...(mine.signal.aborted ? { end: "stopped" } : { end: "failed", error: err.message }) };
    }
    [running, next] = [null, state.next || null];
    if (state.scanned) absent = (state.absent || []).filter((what) => absent?.includes(what) ?? true);
    tell(state);
    scanned += state.scanned;
    read += state.bytes;
    topicID = state.topic_id;
    if (state.partial) [partial, warnings] = [true, [...warnings, ...state.warnings.map((w) => "Before match " + count(found + 1) + ": " + w)]];
  }
  run();
  return { card, end: () => running?.abort() };
}
