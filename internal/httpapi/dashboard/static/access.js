import { h, badge } from "./dom.js";
import { Poll } from "./store.js";
import { Table } from "./table.js";
import { change } from "./change.js";
import { ask } from "./dialog.js";
import { action, field, heading, input, select, session } from "./forms.js";
import { mayOnCluster } from "./permissions.js";

/** @type {typeof action} */
const guarded = (...button) => mayOnCluster("alter") && action(...button);

const operations = ["read", "write", "create", "delete", "alter", "describe", "describe-configs", "alter-configs", "idempotent-write", "cluster-action", "all"];
const passwordFields = () => [["Password", "password"], ["The password again", "password_again"]]
  .map(([title, name]) => field(title, input(name, { type: "password", required: true, autocomplete: "new-password" })));

function newPassword(v) {
  if (v.password !== v.password_again) throw new Error("The two passwords differ.");
  return v.password;
}

const describe = (a) => a.permission + " " + a.principal + " " + a.operation + " on " + a.resource_type + " " + a.resource_name + (a.pattern === "prefixed" ? "…" : "") + " from " + a.host;

// access manages users and ACLs.
export function access(main) {
  if (!session.principal) {
    main.append(h("h1", {}, "Access"), h("section", { class: "card" }, h("p", { class: "none" }, "Security is off, so there are no users or ACLs. docs/operations/security.md says how to turn it on.")));
    return { title: "Access", update() {} };
  }
  const save = (path, body) => async (v) => {
    await change(path, body(v)).finally(() => poll.refresh());
  };
  const setPassword = (user) => ask("Change the password of " + user, "Change", passwordFields(), save("set-user", (v) => ({ user, password: newPassword(v), exists: true })));
  const deleteUser = (user) => ask("Delete user " + user, "Delete", h("p", {}, "Its connections end. Its ACLs stay."), save("delete-user", () => ({ user })));
  const deleteACL = (a) => ask("Delete an ACL of " + a.principal, "Delete", h("p", {}, describe(a)), save("delete-acl", () => a));
  const users = new Table({
    caption: "Users", key: (u) => u, filter: (u) => u, empty: "There are no users with a password.",
    columns: [
      { title: "User", main: true, value: (u) => u },
      { title: "Change", num: true, value: (u) => u, show: (user) => h("span", { class: "buttons" },
        guarded("Password", () => setPassword(user), "Change the password of " + user),
        guarded("Delete", () => deleteUser(user), "Delete user " + user)) },
    ],
  });
  const acls = new Table({
    caption: "ACLs", key: (a) => JSON.stringify(a), filter: describe, empty: "There are no ACLs: only superusers may do anything.",
    columns: [
      { title: "Principal", main: true, value: (a) => a.principal },
      { title: "Operation", value: (a) => a.permission + a.operation, show: (a) => [badge(a.permission === "allow" ? "ok" : "bad", a.permission), " " + a.operation] },
      { title: "Resource", value: (a) => a.resource_type + " " + a.resource_name + (a.pattern === "prefixed" ? " (prefix)" : "") },
      { title: "Host", wide: true, value: (a) => a.host },
      { title: "Change", num: true, value: describe, show: (a) => guarded("Delete", () => deleteACL(a), "Delete: " + describe(a)) },
    ],
  });
  const addUser = () => ask("Create a user", "Create", [field("Name", input("user", { required: true })), passwordFields()],
    save("set-user", (v) => ({ user: v.user, password: newPassword(v) })));
  const addACL = () => ask("Create an ACL", "Create", [
    field("Principal", input("principal", { required: true, placeholder: "User:alice" })), field("Permission", select("permission", ["allow", "deny"])), field("Operation", select("operation", operations)),
    field("Resource type", select("resource_type", ["topic", "group", "transactional-id", "cluster"])), field("Resource name", input("resource_name"), "* is all. The cluster needs no name."),
    field("The name is", select("pattern", [["literal", "the whole name"], ["prefixed", "a prefix"]])), field("Host", input("host", { value: "*" })),
  ], save("create-acl", (v) => v));
  main.append(heading("Access", guarded("Create user", addUser), guarded("Create ACL", addACL)),
    h("section", { class: "card" }, h("h2", {}, "Users"), users.element), h("section", { class: "card" }, h("h2", {}, "ACLs"), acls.element));
  const poll = new Poll("/api/dashboard/access", null, 5000);
  users.follow(poll, (all) => all.users);
  acls.follow(poll, (all) => all.acls);
  return { title: "Access", table: users, update() {}, end: () => poll.end() };
}
