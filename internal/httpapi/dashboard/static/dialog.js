import { h, put, text } from "./dom.js";
import { ChangeError } from "./change.js";
import { go, valuesOf } from "./forms.js";

// All dialogs that do something are made here, so that what the viewer confirms is what happens, once:
//
// - A dialog closes with its page.
// - Its button pauses whenever the dialog shows something new, and ignores repeated keys and clicks.
// - A preview is void once the form changes, even while it loads. Confirming it passes on its plan.

/** @typedef {Record<string, string>} Values the form's fields by name; an unchecked box is missing */
/**
 * @template Plan
 * @typedef {object} Preview
 * @property {Plan} plan what the dialog applies
 * @property {unknown} [content] what the viewer has to confirm; without it, the plan is applied at once
 * @property {string} [verb] of the button that confirms it; without it, there is nothing to apply
 */
/**
 * @template Plan
 * @typedef {object} Options
 * @property {(values: Values) => Promise<Preview<Plan>>} [preview] must change nothing
 * @property {boolean} [previewAtOnce] previews when the dialog opens, and after each change of the form
 * @property {boolean} [edits] says that the form shows the present state, so that it does nothing while it is unchanged
 * @property {Promise<unknown>} [ready] settles when the form is complete
 */
/**
 * What follows a change. Nothing closes the dialog, and an address also opens that page. True keeps the dialog open,
 * and so does an element, which it shows.
 * @typedef {void | undefined | string | true | HTMLElement} Outcome
 */
/**
 * @template Plan
 * @typedef {(values: Values, confirmed: {plan: Plan, changed: string[]}) => Promise<Outcome>} Apply gets the names of the changed fields
 */

/** The time in ms for which the button pauses. It covers a double click, and a key that is pressed twice. */
const pauseTime = 500;

const destructive = /^(Delete|Abort|Disconnect)/;

/**
 * Opens a dialog. An error of a preview or of apply is shown in it.
 * @template [Plan=undefined]
 * @param {string} title names the subject
 * @param {string} verb of the button
 * @param {unknown} content
 * @param {Apply<Plan>} apply
 * @param {Options<Plan>} [options]
 */
export const ask = (title, verb, content, apply, options = {}) => new Dialog(title, verb, content, apply, options);

/** @template Plan */
class Dialog {
  /** @type {"" | "loading" | "previewing" | "applying"} */
  busy = "";
  /** @type {number | undefined} the timer that ends the pause */
  pause;
  /** @type {{plan: Plan} | null} the preview that waits for confirmation */
  shown = null;
  /** The number of changes of the form. A preview is valid only for the revision that it was requested for. */
  revision = 0;

  /**
   * @param {string} title
   * @param {string} verb
   * @param {unknown} content
   * @param {Apply<Plan>} apply
   * @param {Options<Plan>} options
   */
  constructor(title, verb, content, apply, options) {
    this.title = title;
    this.verb = verb;
    this.apply = apply;
    this.options = options;
    this.heading = h("h2", { tabindex: -1 }, title);
    this.output = h("div", { class: "preview", role: "status", tabindex: -1 });
    this.problem = h("p", { class: "problem", role: "alert", tabindex: -1 });
    this.cancel = h("button", { type: "button", class: "quiet", onclick: () => this.dialog.close() }, "Cancel");
    this.button = h("button", { type: "submit", onclick: ignoreRepeatedClick });
    this.form = h("form", { onkeydown: ignoreHeldEnter, oninput: () => this.noteEdit() }, this.heading, content, this.output, this.problem,
      h("div", { class: "buttons" }, this.cancel, this.button));
    this.form.addEventListener("change", () => this.noteEdit(), true);
    this.form.addEventListener("submit", (/** @type {Event} */ e) => {
      e.preventDefault();
      this.submit();
    });
    this.dialog = h("dialog", { class: "form", "aria-label": title }, this.form);
    /** @type {Values} */
    this.initial = valuesOf(this.form);
    this.values = this.initial;
    this.open();
  }

  async open() {
    const main = /** @type {HTMLElement} */ (document.querySelector("main"));
    const page = main.firstElementChild;
    const navigation = new MutationObserver(() => page?.isConnected || this.dialog.close());
    navigation.observe(main, { childList: true });
    this.dialog.addEventListener("close", () => {
      navigation.disconnect();
      this.dialog.remove();
    });
    this.show(null);
    document.body.append(this.dialog);
    this.dialog.showModal();
    (this.form.querySelector(":not([hidden]) > :is(input, select, textarea):enabled") ?? this.heading).focus();
    if (this.options.ready) {
      this.show("Loading …");
      this.setBusy("loading");
      await Promise.allSettled([this.options.ready]);
      this.show(null);
      this.values = valuesOf(this.form);
    }
    if (this.options.previewAtOnce) await this.preview();
    else this.rest();
  }

  /** Voids the preview if the form has changed. Who edits has seen the dialog, so that also ends the pause. */
  noteEdit() {
    const values = valuesOf(this.form);
    if (this.busy === "applying" || this.busy === "loading" || !differences(this.values, values).length) return;
    this.values = values;
    this.revision++;
    this.show(null);
    this.setBusy("");
    if (this.options.previewAtOnce) this.preview();
  }

  submit() {
    this.noteEdit();
    if (this.busy || this.pause !== undefined) return;
    text(this.problem, "");
    if (this.options.edits && !differences(this.initial, this.values).length) text(this.problem, "You have not changed anything.");
    else if (this.options.preview && !this.shown) this.preview();
    else this.confirm(this.shown?.plan);
  }

  async preview() {
    const revision = this.revision;
    const current = () => {
      this.noteEdit();
      return this.dialog.open && revision === this.revision;
    };
    text(this.problem, "");
    this.show(null);
    this.setBusy("previewing");
    try {
      const preview = await this.options.preview?.(this.values);
      if (!preview || !current()) return;
      if (!preview.content) return await this.confirm(preview.plan);
      this.show(preview.content, preview.verb ? preview : null);
      this.output.focus(); // a further Enter must not confirm it unread
    } catch (err) {
      if (!current()) return;
      text(this.problem, /** @type {Error} */ (err).message);
    }
    this.rest();
  }

  /** @param {Plan | undefined} plan */
  async confirm(plan) {
    this.setBusy("applying");
    text(this.cancel, "Close"); // which does not stop a change
    try {
      this.finish(await this.apply(this.values, { plan: /** @type {Plan} */ (plan), changed: differences(this.initial, this.values) }));
    } catch (err) {
      this.fail(/** @type {Error} */ (err));
    }
    this.values = valuesOf(this.form);
    this.rest();
  }

  /** @param {Outcome} outcome */
  finish(outcome) {
    if (!this.dialog.open) return;
    if (outcome && typeof outcome !== "string") {
      this.show(outcome === true ? null : outcome);
      this.heading.focus(); // a further Enter must not repeat it
      return;
    }
    this.dialog.close();
    if (outcome) go(outcome);
  }

  /** @param {Error} err */
  fail(err) {
    this.show(null);
    text(this.problem, err.message);
    if (!(err instanceof ChangeError)) return;
    if (!this.dialog.open) document.querySelector("main")?.prepend(h("p", { class: "problem", role: "alert" }, `${this.title}: ${err.message}`));
    else if (err.uncertain) this.problem.focus(); // a further Enter must not repeat it
  }

  /**
   * Replaces the preview or result.
   * @param {unknown} content
   * @param {Preview<Plan> | null} [preview] is what the button then confirms
   */
  show(content, preview = null) {
    const verb = preview?.verb ?? this.verb;
    this.shown = preview;
    put(this.output, {}, () => content);
    text(this.button, verb);
    this.button.className = destructive.test(verb) ? "primary danger" : "primary";
  }

  /** @param {Dialog<Plan>["busy"]} busy */
  setBusy(busy) {
    clearTimeout(this.pause);
    this.pause = undefined;
    this.busy = busy;
    this.form.ariaBusy = busy ? "true" : null;
    this.button.ariaDisabled = busy ? "true" : null;
  }

  /** Ends a step with a pause. */
  rest() {
    this.setBusy("");
    this.button.ariaDisabled = "true";
    this.pause = setTimeout(() => this.setBusy(""), pauseTime);
  }
}

/**
 * Returns the names of the fields that differ.
 * @param {Values} a
 * @param {Values} b
 */
const differences = (a, b) => Object.keys({ ...a, ...b }).filter((name) => a[name] !== b[name]);

/** @param {MouseEvent} e */
function ignoreRepeatedClick(e) {
  if (e.detail > 1) e.preventDefault();
}

/** @param {KeyboardEvent} e */
function ignoreHeldEnter(e) {
  if (e.repeat && e.key === "Enter" && !(e.target instanceof HTMLTextAreaElement)) e.preventDefault();
}
