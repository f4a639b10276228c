import { h, append, text } from "./dom.js";
import { request } from "./request.js";

// Forms, and the requests that they make.

// session is the viewer: see Session in session.go.
export const session = { principal: "", read_only: "", restricted: false, can_log_out: false, sign_on: false, signed_on: false,
  cluster_operations: /** @type {string[]} */ ([]), may_create_topics: true };

export async function startSession() {
  try {
    Object.assign(session, await get("session"));
  } catch { /* the node refuses what it does not offer */ }
}

/** @type {(to: string, replace?: boolean) => void} */
export let go = () => {};
export const onGo = (f) => { go = f; };

// send returns the response, or throws the node's explanation.
export async function send(path, body, signal) {
  const options = body ? { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body), signal } : { signal };
  const answer = await request("/api/dashboard/" + path, options).catch(() => { throw new Error("The node does not respond."); });
  if (answer.ok) return answer;
  const said = await answer.json().catch(() => ({}));
  throw new Error([said.error || "The node responded with " + answer.status, said.remedy].filter(Boolean).join("; "));
}

export const get = async (path, query) => (await send(path + (query ? "?" + new URLSearchParams(query) : ""))).json();
export const post = async (path, body) => (await send(path, body)).json();

// action is a button that is there only if the node offers actions.
export const action = (title, onclick, label) => !session.read_only && h("button", { type: "button", "data-action": title, "aria-label": label, onclick }, title);

export const input = (name, props) => h("input", { name, type: "text", autocomplete: "off", spellcheck: "false", autocapitalize: "off", ...props });
export const area = (name, props) => h("textarea", { name, rows: 3, spellcheck: "false", ...props });

// select takes values, or pairs of a value and its text.
export function select(name, options, value) {
  const e = h("select", { name }, options.map((o) => (Array.isArray(o) ? h("option", { value: o[0] }, o[1]) : h("option", { value: o }, o))));
  if (value !== undefined) e.value = value;
  return e;
}

export const field = (title, control, hint) => h("label", { class: "field" }, h("span", {}, title), control, hint && h("small", {}, hint));

export const valuesOf = (form) => Object.fromEntries(new FormData(form));

// pairs reads lines of NAME=VALUE.
export const pairs = (lines) => lines.split(/\r?\n/).filter((l) => l.trim()).map((l) => {
  const at = l.indexOf("=");
  if (at < 1) throw new Error("Write NAME=VALUE on each line, not: " + l);
  return [l.slice(0, at).trim(), l.slice(at + 1).trim()];
});

const destructive = /^(Delete|Abort|Disconnect)/;

// ask opens a dialog. submit gets its values and its button; the dialog closes unless that throws or returns true.
export function ask(title, verb, content, submit) {
  const problem = h("p", { class: "problem", role: "alert" }), button = h("button", { type: "submit", class: destructive.test(verb) ? "primary danger" : "primary" }, verb);
  const cancel = h("button", { type: "button", class: "quiet", onclick: () => dialog.close() }, "Cancel");
  const form = h("form", { onsubmit: async (e) => {
    e.preventDefault();
    if (form.ariaBusy) return;
    form.ariaBusy = "true";
    text(problem, "");
    try {
      if (await submit(valuesOf(form), button) !== true) dialog.close();
      else text(cancel, "Close");
    } catch (err) {
      text(problem, err.message);
    }
    form.ariaBusy = null;
  } });
  const dialog = h("dialog", { class: "form", "aria-label": title, onclose: () => dialog.remove() }, form);
  append(form, [h("h2", {}, title), content, problem, h("div", { class: "buttons" }, cancel, button)]);
  document.body.append(dialog);
  dialog.showModal();
  return { dialog, form, button };
}

// heading is a page's title with its actions.
export const heading = (title, ...actions) => h("div", { class: "heading" }, h("h1", {}, title), h("div", { class: "buttons" }, actions));

// place is a pair of fields for an offset or a time. where turns their values into what the node takes.
export function place(title, kinds, values = {}) {
  const kind = select("from", kinds, values.from || kinds[0][0]), at = input("at", { required: true });
  const wrapper = field("At", at), fit = () => {
    wrapper.hidden = at.disabled = kind.value !== "offset" && kind.value !== "time";
    at.placeholder = kind.value === "time" ? "2026-11-21 08:00, or -15m" : "4200, or -10 for the last ten";
  };
  at.value = values.at || "";
  kind.addEventListener("change", fit);
  fit();
  return [field(title, kind), wrapper];
}

export function where({ from, at }) {
  if (from !== "time") return from === "offset" ? at.trim().replaceAll(",", "") : from;
  const typed = at.trim(), local = /^\d{4}-\d\d-\d\d/.test(typed) && new Date(typed.replace(" ", "T") + (typed.length === 10 ? "T00:00" : ""));
  return "@" + (local && !isNaN(local) ? local.getTime() : typed); // the viewer's time zone, not the node's
}
