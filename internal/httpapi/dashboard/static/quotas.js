import { h, bytes } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, field, heading, input } from "./forms.js";
import { mayOnCluster } from "./permissions.js";

/** @type {typeof action} */
const guarded = (...button) => mayOnCluster("alter-configs") && action(...button);

/** @typedef {{user?: string, client_id?: string, ip?: string, limits: Record<string, number>}} Quota */

const limits = [
  { name: "producer_byte_rate", title: "Produced bytes/s", hint: "Such as 10MiB." },
  { name: "consumer_byte_rate", title: "Fetched bytes/s" },
  { name: "request_percentage", title: "Request time, % of a core" },
  { name: "controller_mutation_rate", title: "Partitions created or deleted/s" },
  { name: "connection_creation_rate", title: "New connections/s", hint: "Only for an IP address." },
];

/** @param {Quota} q */
const entity = (q) => [q.user && `user ${q.user}`, q.client_id && `client id ${q.client_id}`, q.ip && `address ${q.ip}`].filter(Boolean).join(", ");

/**
 * A listed quota as a request names it. The node removes one "User:", which a stored name may begin with.
 * @param {Quota} q
 */
const asListed = (q) => ({ ...q, user: q.user && `User:${q.user}` });

/** @param {Quota} q */
const limitLines = (q) => limits.filter((l) => l.name in q.limits).map(({ name, title }) =>
  h("div", {}, h("span", { class: "dim" }, `${title}: `), h("span", { class: "nowrap" }, name.endsWith("byte_rate") ? bytes(q.limits[name]) : String(q.limits[name]))));

/**
 * The page that lists and changes quotas.
 * @param {HTMLElement} main
 */
export function quotas(main) {
  /** @type {import("./table.js").Column<Quota>[]} */
  const columns = [
    { title: "Applies to", main: true, value: entity },
    { title: "Limits on each node", value: (q) => JSON.stringify(q.limits), show: limitLines },
    { title: "Change", num: true, value: (q) => JSON.stringify(q), show: (q) => h("span", { class: "buttons" },
      guarded("Edit", () => edit(q), `Edit the quota of ${entity(q)}`),
      guarded("Delete", () => remove(q), `Delete the quota of ${entity(q)}`)) },
  ];
  const table = new Table({ caption: "Quotas", columns, key: entity, filter: entity, sort: null, controls: null, empty: "There are no quotas." });
  const poll = new Poll("/api/dashboard/quotas", null, 5000);
  const refresh = () => poll.refresh();
  table.follow(poll);

  /**
   * Changes some limits, unless they are no longer as the dialog has shown them.
   * @param {Quota} q
   * @param {[string, string][]} typed names and values; an empty value removes its limit
   */
  async function save(q, typed) {
    const seen = Object.fromEntries(typed.map(([name]) => [name, q.limits[name] ?? null]));
    const values = Object.fromEntries(typed.map(([name, value]) => [name, value.trim() || (name in q.limits ? "none" : "")]));
    await change("set-quota", { ...q, limits: values, seen }).finally(refresh);
  }

  /** @param {Quota} q */
  const remove = (q) => ask(`Delete the quota of ${entity(q)}`, "Delete", h("div", {}, limitLines(q)), () => save(asListed(q), limits.map(({ name }) => [name, ""])));

  /** @param {Quota} [q] */
  function edit(q) {
    ask(q ? `Edit the quota of ${entity(q)}` : "Set a quota", "Save", [
      !q && h("p", { class: "dim" }, "Name a user, a client id, both, or an address. <default> stands for each one without a quota of its own."),
      !q && h("div", { class: "columns" }, field("User", input("user")), field("Client id", input("client_id")), field("IP address", input("ip"))),
      limits.map((l) => field(l.title, input(l.name, { value: q?.limits[l.name], placeholder: "not set" }), l.hint)),
    ], (v, { changed }) => {
      const quota = q ? asListed(q) : { user: v.user, client_id: v.client_id, ip: v.ip, limits: {} };
      return save(quota, limits.filter(({ name }) => changed.includes(name)).map(({ name }) => [name, v[name]]));
    }, { edits: true });
  }

  main.append(heading("Quotas", guarded("Set quota", () => edit())), h("section", { class: "card" }, table.element));
  return { title: "Quotas", table, update() {}, end: () => poll.end() };
}
