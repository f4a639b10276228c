import { h, text } from "./dom.js";
import { field, get, input, select } from "./forms.js";

/**
 * @typedef {{subject?: string, format?: string, error?: string, denied?: boolean}} Subject see topicSubject in produce_schema.go
 * @typedef {{format?: string, schema_id?: number, message?: string}} Latest the key or value of the topic's latest record
 */

/**
 * The fields that choose how a key and a value are encoded. They stay hidden if the node has no registry.
 * @param {string} topic
 */
export function schemaFields(topic) {
  const key = partFields("key"), value = partFields("value");
  async function load() {
    const subjects = await get("subjects", { topic }).catch((err) => ({ key: { error: err.message }, value: { error: err.message } }));
    if (!subjects.value) return;
    const tail = await get("records", { topic, count: 10 }).catch(() => ({ records: [] })); // the viewer may lack Read
    const latest = (/** @type {string} */ part) => tail.records.find((/** @type {Record<string, Latest>} */ r) => r[part]?.format)?.[part] ?? {};
    key.propose(subjects.key, latest("key"));
    value.propose(subjects.value, latest("value"));
  }
  return { key, value, loaded: load() };
}

/** @param {string} part */
function partFields(part) {
  const encoding = select(`${part}_encoding`, [["text", "plain text"], ["subject", "by subject"], ["id", "by schema id"]]);
  const subject = input(`${part}_subject`, { required: true }), id = input(`${part}_id`, { type: "number", min: 1, required: true });
  const version = input(`${part}_version`, { type: "number", min: 1, placeholder: "the latest" }), message = input(`${part}_message`, { placeholder: "the first" });
  const hint = h("small");
  const element = h("div", { class: "field", hidden: true }, h("div", { class: "columns" },
    field(part === "key" ? "Key encoding" : "Value encoding", encoding), field("Subject", subject), field("Version", version), field("Schema id", id), field("Protobuf message", message)), hint);
  /** @type {Subject & Latest} */
  let known = {};

  function fit() {
    const bySubject = encoding.value === "subject", byID = encoding.value === "id", encoded = bySubject || byID;
    const proposed = bySubject ? subject.value === known.subject : Number(id.value) === known.schema_id, format = proposed && known.format;
    for (const [control, shown] of [[subject, bySubject], [version, bySubject], [id, byID], [message, encoded && (!format || format === "protobuf")]]) {
      control.disabled = !shown;
      control.parentElement.hidden = !shown;
    }
    if (encoded) text(hint, `Write the ${part} as JSON.${format ? ` It is stored with its ${format} schema.` : ""}`);
    else if (known.format) text(hint, `This topic's ${part}s have a schema (${known.format}). Its consumers may fail on plain text.`);
    else text(hint, known.error ? `The check for a schema failed: ${known.error}` : "");
  }
  element.addEventListener("input", fit);
  encoding.addEventListener("change", fit);
  fit();

  return {
    element,
    /**
     * Selects the topic's subject, or else the latest record's schema. In doubt the user has to choose.
     * @param {Subject} found
     * @param {Latest} latest
     */
    propose(found, latest) {
      known = { ...latest, ...found };
      subject.value = found.subject ?? "";
      id.value = latest.schema_id ?? "";
      message.value = latest.message ?? "";
      if (found.format) encoding.value = "subject";
      else if (latest.schema_id) encoding.value = "id";
      else if ((found.error && !found.denied) || latest.format) encoding.value = "";
      element.hidden = false;
      fit();
    },
    /** Returns a schemaChoice: see produce_schema.go. */
    choice() {
      if (!encoding.value) throw new Error(`Choose how to encode the ${part}.`);
      const typed = (/** @type {HTMLInputElement} */ control) => (control.disabled ? "" : control.value);
      return { subject: typed(subject), version: Number(typed(version)), id: Number(typed(id)), message: typed(message).trim() };
    },
  };
}
