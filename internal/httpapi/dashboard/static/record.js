import { h, badge, bytes, count, href, link, time } from "./dom.js";

// record shows one record: as text, folded JSON or hex, whatever is in it.
export function record(topic, r) {
  return h("li", { "data-key": r.partition + "/" + r.offset, "data-time": r.time },
    h("p", { class: "where" }, link(href("records", { topic, partition: r.partition, from: "offset", at: r.offset, one: 1 }), h("b", {}, r.partition + "/" + count(r.offset))),
      " ", h("time", {}, time(r.time)), r.key && [" key ", bits(r.key)], r.value && " " + bytes(r.value.bytes),
      (r.headers || []).map((x) => [" ", h("span", { class: "header" }, bits(x.key), "=", x.value ? bits(x.value) : "null")])),
    r.value ? value(r.value) : h("p", { class: "dim" }, "no value: a tombstone"));
}

const bits = (t) => h("code", {}, t.hex ? "0x" + t.text : t.text, t.cut && "…");

function value(t) {
  const cut = t.cut && badge("plain", "… of " + bytes(t.bytes));
  if (t.hex) return h("pre", { class: "hex" }, dump((t.text.match(/../g) || []).map((x) => parseInt(x, 16))), cut);
  if (/[\0-\x08]/.test(t.text)) return h("pre", { class: "hex" }, dump([...new TextEncoder().encode(t.text)]), cut);
  return (!t.cut && isJSON(t.text) && h("div", { class: "json" }, fold(t.text.match(tokens)))) || h("pre", {}, t.text, cut);
}

function dump(all) {
  const lines = [];
  for (let i = 0; i < all.length; i += 16) {
    const row = all.slice(i, i + 16);
    lines.push(i.toString(16).padStart(4, "0") + "  " + row.map((b) => b.toString(16).padStart(2, "0")).join(" ").padEnd(49) +
      row.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : ".")).join(""));
  }
  return lines.join("\n");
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

// fold shows a value on one line, and makes its members when it is opened.
function fold(list, name) {
  const label = name && h("span", { class: "name" }, name + ": ");
  if (list.length <= 2) return h("div", { class: "leaf" }, label, list.join(""));
  const details = h("details", {}, h("summary", {}, label, h("span", { class: "folded" }, list.slice(0, 200).join("").slice(0, 600)),
    h("span", { class: "unfolded" }, list[0] + " … " + list[list.length - 1])));
  details.addEventListener("toggle", () => {
    for (let depth = 0, start = 1, i = 1; i < list.length; i++) {
      if (depth === 0 && (list[i] === "," || i === list.length - 1)) {
        details.append(list[0] === "{" ? fold(list.slice(start + 2, i), list[start]) : fold(list.slice(start, i)));
        start = i + 1;
      } else if (list[i] === "{" || list[i] === "[") depth++;
      else if (list[i] === "}" || list[i] === "]") depth--;
    }
  }, { once: true });
  return details;
}
