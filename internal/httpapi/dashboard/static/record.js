import { h, badge, bytes, codePoint, count, href, link, plural, time } from "./dom.js";

/**
 * A key, a value or a part of a header: see Text in record.go.
 * @typedef {{text: string, bytes: number, hex?: boolean, cut?: boolean, marks?: number[][], json?: Text,
 *   format?: string, schema_id?: number, error?: string}} Text
 */

export const recordHeadings = () => h("div", { class: "record-headings" }, ["Partition / offset", "Time", "Key", "Value and headers", "Schema and size"].map((title) => h("span", {}, title)));

// isolation keeps the page's level in a link, or the link of an aborted record would not show it.
const isolation = () => (/[?&]isolation=read_uncommitted\b/.test(location.href) ? { isolation: "read_uncommitted" } : {});

// record shows one record: as text, folded JSON or hex, whatever is in it. alone says that the page is the record's own.
export function record(topic, r, alone = false) {
  const address = href("records", { topic, partition: r.partition, from: "offset", at: r.offset, one: 1, time: r.time, ...isolation() });
  const more = r.more_headers && "and " + plural(r.more_headers, "more header");
  return h("li", { "data-key": r.partition + "/" + r.offset, "data-time": r.time },
    link(address, r.partition + " / " + count(r.offset)),
    h("time", {}, time(r.time)),
    h("p", { class: "record-key" }, key(r.key)),
    h("div", { class: "record-value" }, r.value ? value(r.value.json || r.value) : h("p", { class: "dim" }, "no value: a tombstone"),
      r.headers && h("p", { class: "headers" }, r.headers.map((x) => h("span", {}, inline(x.key), "=", x.value ? inline(x.value) : "null")),
        more && (alone ? more + ", which an export has" : link(address, more))),
      ["key", "value"].map((part) => r[part]?.error && h("p", { class: "note" }, "The " + part + " can't be decoded: " + r[part].error))),
    h("p", { class: "size" }, r.value?.format && [badge("plain", r.value.format + (r.value.schema_id ? " #" + r.value.schema_id : "")), " "], r.value && bytes(r.value.bytes)));
}

/**
 * Returns a part of a text with its matches highlighted.
 * @param {Text} t
 */
function marked(t, from = 0, to = t.text.length, show = (text) => text) {
  const parts = [];
  for (const mark of (t.marks || []).toSorted((a, b) => a[0] - b[0])) {
    const start = Math.max(mark[0], from), end = Math.min(mark[1], to);
    if (start >= end) continue;
    parts.push(show(t.text.slice(from, start)), h("mark", {}, show(t.text.slice(start, end))));
    from = end;
  }
  return [parts, show(t.text.slice(from, to))];
}

// visible marks spaces, and spells out other whitespace and characters that have no width.
const visible = (text) => text.replace(/[^\S ]|[\u00ad\u034f\u180e\u200b-\u200d\u2060-\u2064\u2800\u3164]/g, codePoint)
  .split(/( +)/).map((part, i) => (i % 2 ? h("span", { class: "spaces" }, part) : part));

/** @param {Text} t */
const inline = (t) => h("code", {}, t.hex && "0x", marked(t, 0, t.text.length, visible), t.cut && "…");

/**
 * Keys that differ only in JSON's optional spaces are different keys, so those spaces are shown.
 * @param {Text | null} t
 */
export function key(t) {
  if (!t?.bytes && !t?.json) return h("span", { class: "dim" }, t ? "empty key" : "no key");
  return inline(t.json && (t.format || t.text.replace(tokens, "") === "") ? t.json : t);
}

/** @param {Text} t */
export function value(t) {
  const cut = t.cut && badge("plain", "… of " + bytes(t.bytes));
  if (t.hex || /[\0-\x08]/.test(t.text)) return h("pre", { class: "hex", tabindex: 0 }, dump(t), cut);
  return !t.cut && isJSON(t.text) ? h("div", { class: "json" }, fold(t, [...t.text.matchAll(tokens)])) : h("pre", {}, marked(t), cut);
}

/** @param {Text} t */
function dump(t) {
  const decode = (text) => (t.hex ? (text.match(/../g) || []).map((x) => parseInt(x, 16)) : [...new TextEncoder().encode(text)]);
  const all = decode(t.text), marks = (t.marks || []).map((mark) => mark.map((at) => decode(t.text.slice(0, at)).length)), lines = [];
  for (let i = 0; i < all.length; i += 16) {
    const row = all.slice(i, i + 16), own = marks.map(([start, end]) => [start - i, Math.min(end - i, 16)]);
    lines.push(i > 0 && "\n", i.toString(16).padStart(4, "0") + "  ",
      marked({ text: row.map((b) => b.toString(16).padStart(2, "0")).join(" ").padEnd(49), marks: own.map(([start, end]) => [3 * start, 3 * end - 1]) }),
      marked({ text: row.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : ".")).join(""), marks: own }));
  }
  return lines;
}

function isJSON(text) {
  try {
    return /^\s*[[{]/.test(text) && Boolean(JSON.parse(text));
  } catch {
    return false;
  }
}

// JSON is folded from its own tokens, since parsing would round large numbers and reorder keys.
const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}:,]|[^\s[\]{}:,"]+/g;
const foldedLength = 200;

/**
 * Shows the start of a value, and its first match if that comes later.
 * @param {Text} t
 * @param {number} from
 * @param {number} to
 */
function excerpt(t, from, to) {
  const match = Math.min(...(t.marks || []).map(([start]) => start).filter((at) => at >= from && at < to));
  const late = to - from > foldedLength && match < to && match > from + foldedLength - 40;
  const end = Math.min(to, late ? match + 80 : from + foldedLength);
  return [late ? [marked(t, from, from + 70), " … ", marked(t, match - 40, end)] : marked(t, from, end), end < to && " …"];
}

/**
 * Shows a value in brief, and makes its members when it is opened.
 * @param {Text} t
 * @param {RegExpExecArray[]} list the value's tokens
 * @param {RegExpExecArray} [name]
 */
function fold(t, list, name) {
  const after = (token) => token.index + token[0].length, first = list[0], last = list.at(-1);
  const label = name && h("span", { class: "name" }, marked(t, name.index, after(name)), ": ");
  if (list.length <= 2) return h("div", { class: "leaf" }, label, marked(t, first.index, after(last)));
  const details = h("details", {}, h("summary", {}, label, h("span", { class: "folded" }, excerpt(t, first.index, after(last))),
    h("span", { class: "unfolded" }, first[0] + " … " + last[0])));
  details.addEventListener("toggle", () => {
    for (let depth = 0, start = 1, i = 1; i < list.length; i++) {
      const [token] = list[i];
      if (depth === 0 && (token === "," || i === list.length - 1)) {
        details.append(first[0] === "{" ? fold(t, list.slice(start + 2, i), list[start]) : fold(t, list.slice(start, i)));
        start = i + 1;
      } else if (token === "{" || token === "[") depth++;
      else if (token === "}" || token === "]") depth--;
    }
  }, { once: true });
  return details;
}
