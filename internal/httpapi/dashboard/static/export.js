import { h, bytes, plural, put, text } from "./dom.js";
import { ask } from "./dialog.js";
import { field, select } from "./forms.js";
import { facts } from "./parts.js";
import { absenceNotes, searchEvents } from "./search-stream.js";

/** @type {Record<string, {title: string, extension: string, hint: string}>} */
const formats = {
  jsonl: { title: "JSON lines, as stored", extension: "jsonl", hint: "raftsman produce --format json writes these records back byte for byte." },
  "jsonl-decoded": { title: "JSON lines, decoded", extension: "jsonl", hint: "Keys and values that have a schema are written as JSON." },
  csv: { title: "CSV for spreadsheets", extension: "csv", hint: "Text that a spreadsheet could take for a formula, a number or a date gets a leading apostrophe." },
};

// The browser collects the file, so that it is saved only when it is complete.
const maxBytes = 2 ** 30;

/** @typedef {{topic: string, partition: ?number, key?: string, value?: string, field?: string, header?: string, read_committed: boolean}} Search */

/**
 * @param {Search} s
 * @param {string} start
 */
const selection = (s, start) => facts([
  ["Partition", String(s.partition ?? "all")], ["From", start], s.key && ["Key contains", s.key], s.value && ["Value contains", s.value],
  s.field && ["Field of the value", s.field], s.header && ["Header", s.header], !s.read_committed && ["Isolation level", "uncommitted"],
]);

/**
 * Opens the dialog that saves all matches of a search.
 * @param {Search} request
 * @param {string} start says where the search begins
 */
export function askExport(request, start) {
  const format = select("format", Object.entries(formats).map(([name, f]) => [name, f.title]));
  const hint = h("span", {}, formats.jsonl.hint), status = h("p", { role: "status" }), notes = h("div", { class: "notes" }), closed = new AbortController();
  format.addEventListener("change", () => text(hint, formats[format.value].hint));
  const { dialog } = ask(`Export records of ${request.topic}`, "Export", [
    h("p", {}, "The file gets every record that this search selects, including those that the page does not list."), selection(request, start),
    field("Format", format, hint), status, notes,
  ], async () => {
    const name = `${request.topic}.${formats[format.value].extension}`, ended = new AbortController();
    let file = new Blob(), summary = "", partial = false;
    try {
      for await (const e of searchEvents({ ...request, export: format.value }, AbortSignal.any([closed.signal, ended.signal]))) {
        if (e.end && e.end !== "complete") throw new Error(e.error);
        if (e.data) file = new Blob([file, e.data]);
        if (file.size > maxBytes) throw new Error("The file would exceed 1 GiB. Narrow the search, or use raftsman consume.");
        partial = Boolean(e.partial);
        summary = `${plural(e.exported ?? 0, "record")}, ${bytes(file.size)}`;
        text(status, `${Math.floor(100 * e.done / (e.total || 1))} % searched: ${summary}`);
        const lines = [...(e.instants ?? []), ...absenceNotes(e.absent), ...(e.warnings ?? [])];
        put(notes, String(lines), () => lines.map((line) => h("p", { class: "note" }, line)));
      }
      await file.slice(-1).arrayBuffer(); // fails if the browser had no room for the file
    } catch (err) {
      text(status, "Nothing was saved.");
      throw err;
    } finally {
      ended.abort();
    }
    const address = URL.createObjectURL(file);
    closed.signal.addEventListener("abort", () => URL.revokeObjectURL(address));
    h("a", { href: address, download: name }).click();
    text(status, `Exported ${summary}, to ${name}.${partial ? " The file may lack matching records." : ""}`);
    return true;
  });
  dialog.addEventListener("close", () => closed.abort());
}
