import { h, badge, plural, put, text } from "./dom.js";
import { Table } from "./table.js";
import { action, ask, field, input, post } from "./forms.js";
import { needs } from "./permissions.js";

/** @typedef {{name: string, value: string, with_unit?: string, in_words: string, own: boolean, doc: string, ignored?: string}} Setting */
/** @typedef {{kind: "topic" | "group", name: string, saved: () => unknown}} Owner */

/** @param {Setting} s */
const words = (s) => (s.name.endsWith(".bytes") && /^\d+$/.test(s.in_words) ? plural(Number(s.value), "byte", "bytes") : s.in_words);

/**
 * A card with the settings of a topic or a queue: the changed ones first, and the ignored ones folded away.
 * @param {Owner} owner
 */
export function settingsCard(owner) {
  /** @type {Record<string, Setting>} the buttons outlast a change, and so keep the focus */
  let current = {};
  /** @type {import("./table.js").Column<Setting>[]} */
  const columns = [
    { title: "Setting", main: true, value: (s) => `${s.own ? "changed" : "default"} ${s.name}`,
      show: (s) => [s.name, h("p", { class: "meaning" }, s.ignored ? `Ignored: ${s.ignored}` : s.doc)] },
    { title: "Value", class: "setting", value: (s) => s.in_words, sign: (s) => s.own, show: (s) => [words(s), s.own && [" ", badge("info", "changed")]] },
    { title: "Change", num: true, value: (s) => s.name,
      show: (s) => needs("alter-configs", owner.kind, owner.name, action("Edit", () => edit(owner, current[s.name]), `Edit ${s.name}`)) },
  ];
  const key = (/** @type {Setting} */ s) => s.name;
  const used = new Table({ caption: "Settings", columns, key, filter: (/** @type {Setting} */ s) => `${s.name} ${s.doc}`, empty: "Loading …" });
  const ignored = new Table({ caption: "Ignored settings", columns, key });
  const note = h("div"), summary = h("summary"), folded = h("details", { hidden: true }, summary, ignored.element);
  return {
    element: h("section", { class: "card", id: "settings" }, h("h2", {}, "Settings"), note, used.element, folded),
    /**
     * @param {Setting[]} all
     * @param {string} [problem] why there are none
     */
    set(all, problem) {
      put(note, problem, () => problem && h("p", { class: "none" }, problem));
      current = Object.fromEntries(all.map((s) => [s.name, s]));
      const unused = all.filter((s) => s.ignored && !s.own);
      used.set(all.filter((s) => !unused.includes(s)));
      ignored.set(unused);
      text(summary, `${plural(unused.length, "setting", "settings")} of Kafka's that raftsman accepts and ignores`);
      used.element.hidden = Boolean(problem);
      folded.hidden = !unused.length;
    },
  };
}

/**
 * Edits one setting. A change that may lose something is saved only after its warnings were shown.
 * @param {Owner} owner
 * @param {Setting} s
 */
function edit({ kind, name, saved }, s) {
  const warnings = h("div", { role: "alert" });
  let shown = "";
  ask(`Change ${s.name}`, "Save", [
    h("p", { class: "dim" }, s.doc), field("Value", input("value", { value: s.with_unit || s.value }), "Sizes and times take units."),
    s.own && h("label", { class: "check" }, h("input", { type: "checkbox", name: "reset" }), " Reset it to the default"), warnings,
  ], async (/** @type {Record<string, string>} */ v, /** @type {HTMLElement} */ button) => {
    const change = { [kind]: name, config: { [s.name]: v.reset ? null : v.value } };
    /** @type {{warnings?: string[], deletes?: boolean}} */
    const { warnings: found = [], deletes } = await post(`alter-${kind}`, { ...change, dry_run: true });
    const question = JSON.stringify([change, found.length, deletes]); // without the counts, which producers change
    if (found.length && question !== shown) {
      shown = question;
      put(warnings, shown, () => found.map((line) => h("p", { class: "problem" }, `Warning: ${line}.`)));
      text(button, "Save anyway");
      return true;
    }
    await post(`alter-${kind}`, deletes ? { ...change, accept_loss: true } : change);
    await saved();
    return false;
  });
}
