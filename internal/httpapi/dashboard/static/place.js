import { h, text } from "./dom.js";
import { field, get, input, select } from "./forms.js";

// Every time and offset is typed into these fields. The node reads the text, as it does for the commands.

/**
 * What the node has understood: see Place in place.go. The beginning and the end have only where.
 * @typedef {{where: string, at?: string, words?: string}} Place
 */

/** @type {Record<string, string>} */
const examples = { time: "2026-11-21 08:00, or -15m", offset: "4200, or -10 for the last ten" };

/** The time in ms after a keystroke at which the text is sent. */
const typingPause = 150;

function browserZone() {
  const name = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return !name || name === "Etc/Unknown" ? "UTC" : name;
}

/**
 * Has the node read a place. Throws the cause and the remedy if it is refused.
 * @param {string} from
 * @param {string} at
 * @returns {Promise<Place>}
 */
async function understand(from, at) {
  if (!Object.hasOwn(examples, from)) return { where: from };
  const place = await get("place", { from, at, zone: browserZone() });
  if (place.problem) throw new Error(place.problem);
  return place;
}

/**
 * A choice of where to begin, with a field for an offset or a time that shows how its text is understood.
 * @param {string} title
 * @param {string[][]} kinds pairs of a value and its text
 * @param {{from?: string, at?: string}} [values]
 */
export function placeFields(title, kinds, values = {}) {
  const kind = select("from", kinds, values.from || kinds[0][0]);
  const at = input("at", { required: true, value: values.at });
  const understood = h("p", { class: "understood", "aria-live": "polite" });
  const wrapper = field("At", at);
  wrapper.classList.add("place");
  let revision = 0;
  /** @type {number | undefined} */
  let timer;

  /** Returns what the fields say now, and shows it. */
  async function read() {
    clearTimeout(timer);
    const mine = ++revision;
    /** @type {(words: string, refused: boolean) => void} */
    const show = (words, refused) => {
      if (mine !== revision) return;
      text(understood, words);
      at.ariaInvalid = refused ? "true" : null;
      understood.classList.toggle("problem", refused);
    };
    try {
      const place = await understand(kind.value, at.value);
      show(place.words ?? "", false);
      return place;
    } catch (err) {
      show(/** @type {Error} */ (err).message, true);
      throw err;
    }
  }

  function noteEdit() {
    revision++;
    clearTimeout(timer);
    text(understood, "");
    at.ariaInvalid = null;
    at.disabled = !Object.hasOwn(examples, kind.value);
    at.placeholder = examples[kind.value] ?? "";
    wrapper.hidden = at.disabled;
    if (!at.disabled && at.value) timer = setTimeout(() => read().catch(() => {}), typingPause); // read shows the problem
  }
  kind.addEventListener("change", noteEdit);
  at.addEventListener("input", noteEdit);
  noteEdit();
  return {
    elements: [field(title, kind), wrapper, understood],
    read,
    /**
     * Replaces a text by the instant that it stands for, unless the viewer has typed another meanwhile.
     * @param {string | undefined} typed
     * @param {Place} place
     */
    pin(typed, place) {
      if (place.at && at.value === typed) at.value = place.at;
    },
  };
}
