import { h, href, link } from "./dom.js";
import { store } from "./store.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, area, checkbox, field, input, pairs, select, session } from "./forms.js";
import { mayOnCluster, needs } from "./permissions.js";
import { schemaFields } from "./produce-schema.js";
import { settingSteps } from "./settings.js";

const protection = "deletion.protection.enable";

const number = (name, props) => input(name, { type: "number", min: 1, placeholder: "the default", ...props });

// topicAction is a button that opens a dialog for the topic as it is at that moment. The dialog's requests name
// the topic with its id, so that they spare a later topic of the same name. An internal topic has no such button.
const topicAction = (title, topic, open) => !store.get("topic/" + topic)?.internal && action(title, () => open({ topic, id: store.get("topic/" + topic)?.id }));

const protectionOf = (topic) => store.get("topic/" + topic)?.config?.[protection] ?? "false";
const isProtected = (topic) => protectionOf(topic).trim().toLowerCase() !== "false";

export const createAction = () => session.may_create_topics && action("Create topic", () => ask("Create a topic", "Create", [
  field("Name", input("topic", { required: true })), field("Partitions", number("partitions")), field("Replication factor", number("replicas")),
  field("Settings", area("config", { placeholder: "retention.ms=7d" }), "NAME=VALUE on each line. Sizes and times take units."),
], async (v) => {
  const topic = v.topic.trim();
  const settings = pairs(v.config).map((pair) => pair.map((part) => part.trim())), config = Object.fromEntries(settings);
  const repeated = settings.find(([name, value]) => config[name] !== value);
  if (repeated) throw new Error(repeated[0] + " has two values: remove one.");
  await change("create-topic", { topic, partitions: Number(v.partitions), replication_factor: Number(v.replicas), config });
  return href("topic", { name: topic });
}));

export const growAction = (topic) => needs("alter", "topic", topic, topicAction("Add partitions", topic, (subject) => {
  const now = store.get("topic/" + topic)?.partitions ?? 0;
  ask("Add partitions to " + topic, "Add", [
    field("New number of partitions", number("partitions", { required: true, min: now + 1, placeholder: "now " + now }), "It can't shrink again, and keys may map to other partitions afterwards."),
  ], async (v) => {
    await change("alter-topic", { ...subject, partitions: Number(v.partitions) });
  });
}));

// keyFields ask what a key such as 0x00ff is. The console shows bytes like that, but it may also be text.
function keyFields() {
  const form = Object.assign(select("key_form", [["", "choose …"], ["bytes", "bytes in hex"], ["text", "text"]]), { required: true });
  const choice = field("The key is", form), key = input("key", { placeholder: "none", oninput: update, onchange: update });
  function update() {
    form.disabled = !/^0x([\da-f]{2})+$/i.test(key.value);
    choice.hidden = form.disabled;
  }
  update();
  return [field("Key", key), choice];
}

export const produceAction = (topic) => needs("write", "topic", topic, topicAction("Produce", topic, (subject) => {
  const schemas = schemaFields(topic);
  ask("Produce a record to " + topic, "Produce", [
    keyFields(), schemas.key.element, field("Value", area("value", { rows: 6 })), schemas.value.element,
    checkbox("tombstone", "No value: a tombstone"),
    field("Headers", area("headers", { rows: 2 }), "NAME=VALUE on each line."), field("Partition", number("partition", { min: 0, placeholder: "by key" })),
  ], async (v) => {
    const hex = v.key_form === "bytes";
    const r = await change("produce", {
      ...subject, key: v.key || null, key_hex: hex, value: v.tombstone ? null : v.value, headers: pairs(v.headers), partition: v.partition ? Number(v.partition) : null,
      key_schema: v.key && !hex ? schemas.key.choice() : null, value_schema: v.tombstone ? null : schemas.value.choice(),
    }, "The record may have been stored: look for it before you produce it again.");
    const places = [r, ...(r.also || [])].map((at) => "to partition " + at.partition + " at offset " + at.offset);
    return h("div", {}, h("p", {}, "Written " + places.join(", and ") + "."), r.warnings?.map((line) => h("p", { class: "note" }, line)));
  }, { ready: schemas.loaded });
}));

/**
 * The button that protects a topic against deletion, or ends that.
 * @param {string} topic
 */
export const protectAction = (topic) => needs("alter-configs", "topic", topic, topicAction("Protection", topic, () => {
  ask("Protection of topic " + topic, "Save", [
    h("p", {}, "Nobody can delete or empty a protected topic, or change a setting that would delete its records. Its retention and compaction go on."),
    checkbox("protect", "Protect it against deletion", { checked: isProtected(topic) }),
  ], ...settingSteps({ kind: "topic", name: topic, saved() {} }, { name: protection, value: protectionOf(topic) }, (v) => String(Boolean(v.protect))));
}));

/**
 * Asks for a topic's name before its records are destroyed.
 * @param {string} topic
 * @param {string} verb
 * @param {string} effect
 * @param {() => Promise<import("./dialog.js").Outcome>} destroy
 */
const confirmByName = (topic, verb, effect, destroy) => ask(verb + ": " + topic, verb, [
  h("p", {}, effect + " This can't be undone."),
  field("Type the topic's name to confirm", input("confirm", { required: true })),
], async (v) => {
  if (v.confirm.trim() !== topic) throw new Error("That is not the topic's name, which is " + topic + ".");
  return destroy();
});

/** @param {string} topic */
export const emptyAction = (topic) => needs("delete", "topic", topic, topicAction("Empty topic", topic, (subject) => confirmByName(topic, "Delete all records",
  "That includes those that arrive until you confirm. The topic and its settings stay, and new records continue at the next offsets.", async () => {
    await change("empty-topic", subject);
  })));

/** @param {string} topic */
export function deleteAction(topic) {
  const takesLetters = () => store.get("topic/" + topic)?.config?.["errors.deadletterqueue.group.enable"] === "true";
  const button = topicAction("Delete topic", topic, (subject) => confirmByName(topic, "Delete topic",
    "Its records, its settings and the offsets of its consumer groups are deleted." +
    (takesLetters() ? " A queue that sends its dead letters here stops at its next failed job." : ""), async () => {
      await change("delete-topic", subject);
      return href("topics");
    }));
  return mayOnCluster("delete") ? button : needs("delete", "topic", topic, button);
}

/** @param {{topic: string, partition: number, replicas: number[]}} p */
export const moveAction = ({ topic, partition, replicas }) => action("Move", () => {
  const id = store.get("topic/" + topic)?.id;
  const nodes = store.all("node/").sort((a, b) => a.node - b.node).map((n) => [n.node, ["node " + n.node, n.rack && "rack " + n.rack, !n.alive && "down"].filter(Boolean).join(", ")]);
  ask("Move " + topic + "/" + partition, "Move", [
    h("p", {}, "New replicas catch up before old ones are removed, so the partition stays available."),
    replicas.map((node, i) => field("Replica " + (i + 1) + (i ? "" : ", the preferred leader"), select("replica" + i, nodes, node))),
  ], async (v) => {
    await change("move-partition", { topic, id, partition, replicas: Object.values(v).map(Number), seen: replicas });
    return href("operations");
  }, { edits: true });
}, "Move " + topic + "/" + partition);

export const browseLink = (topic) => needs("read", "topic", topic, Object.assign(link(href("records", { topic }), "Browse records"), { className: "button primary" }));
