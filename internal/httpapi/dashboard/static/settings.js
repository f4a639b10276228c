import { h, badge, plural, put, text } from "./dom.js";
import { store } from "./store.js";
import { Table } from "./table.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, checkbox, field, input, post } from "./forms.js";
import { needs } from "./permissions.js";

/** @typedef {{name: string, value: string, with_unit?: string, in_words: string, own: boolean, doc: string, ignored?: string}} Setting */
/** @typedef {{kind: "topic" | "group", name: string, saved: () => unknown}} Owner */

/** @param {Setting} s */
const words = (s) => (s.name.endsWith(".bytes") && /^\d+$/.test(s.in_words) ? plural(Number(s.value), "byte", "bytes") : s.in_words);

/** @param {Setting} s */
const isUnused = (s) => Boolean(s.ignored) && !s.own;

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
  const used = new Table({ caption: "Settings", columns, key, filter: (/** @type {Setting} */ s) => `${s.name} ${s.doc}`, empty: "There are no settings." });
  const ignored = new Table({ caption: "Ignored settings", columns, key });
  const note = h("div"), summary = h("summary"), folded = h("details", { hidden: true }, summary, ignored.element);
  return {
    element: h("section", { class: "card", id: "settings" }, h("h2", {}, "Settings"), note, used.element, folded),
    /**
     * @param {import("./store.js").Source} source
     * @param {(value: Record<string, unknown>) => unknown} [settingsOf] takes the settings out of its value
     */
    follow(source, settingsOf = (value) => value) {
      const all = () => /** @type {Setting[]} */ (source.value ? settingsOf(source.value) : []);
      used.follow(source, () => all().filter((s) => !isUnused(s)));
      ignored.follow(source, () => all().filter(isUnused));
      source.listen(() => {
        current = Object.fromEntries(all().map((s) => [s.name, s]));
        text(summary, `${plural(ignored.rows.length, "setting", "settings")} of Kafka's that raftsman accepts and ignores`);
        folded.hidden = !ignored.rows.length;
      });
    },
    /** @param {string} [reason] for which the settings are not shown, if they are not */
    withhold(reason) {
      put(note, reason, () => reason && h("p", { class: "none" }, reason));
      used.element.hidden = Boolean(reason);
    },
  };
}

/**
 * The steps of a dialog that changes one setting. A change that may lose something is saved only after its warnings
 * were shown, and any change only while the setting has the value that the viewer has seen.
 * @param {Owner} owner
 * @param {{name: string, value: string}} seen
 * @param {(values: import("./dialog.js").Values) => ?string} newValue null resets the setting
 * @returns {[import("./dialog.js").Apply<object>, import("./dialog.js").Options<object>]}
 */
export function settingSteps({ kind, name, saved }, seen, newValue) {
  const subject = kind === "topic" ? { topic: name, id: store.get(`topic/${name}`)?.id } : { group: name };
  /** @param {import("./dialog.js").Values} values */
  async function preview(values) {
    const request = { ...subject, config: { [seen.name]: newValue(values) }, seen: { [seen.name]: seen.value } };
    /** @type {{warnings?: string[], deletes?: boolean, version: string}} */
    const { warnings = [], deletes, version } = await post(`alter-${kind}`, { ...request, dry_run: true }).catch((err) => {
      saved(); // the page may show an outdated value
      throw err;
    });
    return {
      plan: { ...request, version, ...(deletes && { accept_loss: true }) }, verb: "Save anyway",
      content: warnings.length > 0 && warnings.map((line) => h("p", { class: "problem" }, `Warning: ${line}.`)),
    };
  }
  return [async (_, { plan }) => {
    await change(`alter-${kind}`, plan).finally(saved);
  }, { preview, edits: true }];
}

/**
 * @param {Owner} owner
 * @param {Setting} s
 */
function edit(owner, s) {
  const shown = s.with_unit || s.value;
  /** @param {import("./dialog.js").Values} v */
  function newValue(v) {
    if (v.reset && v.value !== shown) throw new Error("Either change the value, or reset it.");
    if (v.reset) return null;
    return v.value === shown ? s.value : v.value;
  }
  ask(`Change ${s.name} of ${owner.kind === "topic" ? "topic" : "queue"} ${owner.name}`, "Save", [
    h("p", { class: "dim" }, s.doc), field("Value", input("value", { value: shown }), "Sizes and times take units."),
    s.own ? checkbox("reset", "Reset it to the default") : checkbox("keep", "Keep it if the default changes"),
  ], ...settingSteps(owner, s, newValue));
}
