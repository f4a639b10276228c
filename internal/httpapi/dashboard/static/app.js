import { h, badge, href, plain, put, span, text, time } from "./dom.js";
import { connect, disconnect, forgetFollowers, onChange, onLink, Poll, pollTopics, store, watch } from "./store.js";
import { overview } from "./overview.js";
import { node, nodes } from "./nodes.js";
import { partitions, topic, topics } from "./topics.js";
import { records } from "./records.js";
import { access } from "./access.js";
import { onGo, session, startSession } from "./forms.js";
import { group, groups, queues } from "./groups.js";
import { queue } from "./queue.js";
import { forgetPermissions, mayOnCluster } from "./permissions.js";
import { healthLink } from "./health.js";
import { operations } from "./operations.js";
import { transactions } from "./transactions.js";
import { quotas } from "./quotas.js";
import { clients } from "./clients.js";
import { mirror, mirrors } from "./mirrors.js";
import { schemas, subject } from "./schemas.js";
import { finishLogin, loginPage, logOut } from "./login.js";
import { addressHasPassword, beginLogin, forgetPassword, loggedOutElsewhere, noteLogout, reloadWithoutPassword, resumeLogin } from "./password-login.js";
import { home, logins, root } from "./request.js";

if (addressHasPassword()) await beginLogin().finally(() => new Promise(reloadWithoutPassword)); // this page goes no further
// A page that the browser has kept for Back may be that of a login that has ended.
addEventListener("pageshow", (e) => e.persisted && session.can_log_out && reloadWithoutPassword());

// Relative links would change their meaning with the page's path.
document.querySelector(".brand").href = href("");
document.querySelector("link[rel=icon]").href = href("static/icon.svg");

let refusal = null; // why the viewer has to log in
logins.addEventListener("needed", (e) => {
  session.sign_on ||= !session.principal; // only with single sign-on is the page served without a login
  refusal = e.detail;
});
const loginProblem = await finishLogin();
await startSession();
const withPassword = session.can_log_out && !session.signed_on;

const clusterPages = { "": overview, nodes, node, partitions, operations, clients, access, mirrors, mirror };
const pages = { topics, topic, records, groups, group, queues, queue, transactions, schemas, subject, ...(!session.restricted && clusterPages), ...(mayOnCluster("describe-configs") && { quotas }) };
const tabs = [["", "Overview", "1"], ["nodes", "Nodes", "2"], ["topics", "Topics", "3"], ["partitions", "Partitions", "4"], ["groups", "Groups", "5"], ["queues", "Queues", "q"], ["clients", "Clients", "c"],
  ["operations", "Operations", "6"], ["access", "Access", "7"], ["quotas", "Quotas", "8"], ["transactions", "Transactions", "9"], ["mirrors", "Mirrors", "0"], ["schemas", "Schemas", "s"]].filter(([name]) => name in pages);
const within = { node: "nodes", topic: "topics", records: "topics", group: "groups", queue: "queues", mirror: "mirrors", subject: "schemas" };

const $ = (id) => document.getElementById(id);
const main = $("main");
let view = null;
let closed = false; // the viewer is not logged in

// Pages.

function open(focus) {
  if (closed) return;
  if (view && view.end) view.end();
  view = null;
  main.replaceChildren();
  forgetFollowers();
  forgetPermissions();
  const name = location.pathname.slice(root.length).replace(/^ui\/?/, "").replace(/\/$/, "") || tabs[0][0];
  for (const a of $("nav").children) {
    if (a.dataset.page === (within[name] || name)) a.setAttribute("aria-current", "page");
    else a.removeAttribute("aria-current");
  }
  const page = Object.hasOwn(pages, name) ? pages[name] : null;
  if (!page && (Object.hasOwn(clusterPages, name) || name === "quotas")) {
    main.append(h("h1", {}, "No permission"), h("p", {}, "This page needs the permission to describe the cluster" + (name === "quotas" ? "’s settings." : ".")));
    view = { title: "No permission", update() {} };
  } else if (!page) {
    main.append(h("h1", {}, "Page not found"), h("p", {}, location.pathname));
    view = { title: "No such page", update() {} };
  } else if (!store.known) {
    main.append(h("p", { class: "none" }, "Loading …"));
    document.title = "raftsman";
    return;
  } else {
    view = page(main, new URLSearchParams(location.search));
    view.update(null);
  }
  titled();
  if (focus) {
    scrollTo(0, 0);
    main.focus({ preventScroll: true });
  }
}

function titled() {
  const c = store.cluster;
  document.title = (c?.health && c.health.state !== "healthy" ? c.health.state + " – " : "") + (view ? plain(view.title) + " – " : "") + (c ? c.cluster + " – " : "") + "raftsman";
}

function go(to, replace) {
  history[replace ? "replaceState" : "pushState"](null, "", to);
  open(true);
}
onGo(go);
addEventListener("popstate", () => open(true));
addEventListener("click", (e) => {
  const a = e.target.closest("a[href]");
  if (!a || e.button !== 0 || e.ctrlKey || e.metaKey || e.shiftKey || e.altKey || a.origin !== location.origin || !a.pathname.startsWith(root + "ui") || closed) return;
  e.preventDefault();
  go(a.href);
});
$("nav").append(...tabs.map(([page, title, key]) => h("a", { href: href(page), "data-page": page, "aria-keyshortcuts": key }, title)));

// What comes from the node.

onChange((changed) => {
  const c = store.cluster;
  text($("cluster-name"), c.cluster);
  healthLink($("health"));
  if (!view) open(false);
  else view.update(changed);
  titled();
  put($("foot"), JSON.stringify([c.node, c.version, c.cluster_id, c.etcd]), () => ["As node " + c.node + " sees it. ", session.principal && "Logged in as " + session.principal + ". ", session.read_only && session.read_only + " ", !session.restricted && h("span", {}, "raftsman " + (c.version || "") + ", cluster " + c.cluster_id + ", etcd " + c.etcd.join(", "))]);
});

// Whether it still comes: if not, the whole page says so.

function tellLink() {
  if (closed) return;
  const live = store.live, link = $("link"), banner = $("banner");
  document.documentElement.dataset.link = live ? "live" : store.known ? "lost" : "asking";
  put(link, document.documentElement.dataset.link, () => !live && badge(store.known ? "bad" : "plain", store.known ? "connection lost" : "connecting"));
  $("health").hidden = !live;
  if (live) {
    banner.hidden = !store.outdated;
    put(banner, "outdated" + store.outdated, () => ["This page is older than the node that serves it. ", h("button", { type: "button", onclick: () => location.reload() }, "Reload")]);
  } else if (store.known) {
    banner.hidden = false;
    put(banner, "lost" + store.reason + store.refused + store.heard, () => [
      h("b", {}, store.refused ? "Node " + store.cluster.node + " refuses this login. " : "No connection to node " + store.cluster.node + ". "),
      "Everything below is as it was at " + time(store.clock) + ", ", h("b", { id: "age" }), " ago. ", store.reason + " ",
      others().length > 0 && ["Other nodes: ", others()],
    ]);
    text($("age"), span(store.age));
  } else {
    banner.hidden = !store.reason;
    put(banner, "asking" + store.reason, () => store.reason);
  }
  if (view && view.tick) view.tick();
}
onLink(tellLink);

// others are the pages of the nodes that answered when this one was last heard.
function others() {
  return store.all("node/").filter((n) => n.alive && n.http && n.node !== store.cluster.node).slice(0, 8).flatMap((n) => {
    try {
      const to = new URL(location.pathname.slice(root.length - 1) + location.search, location.protocol + "//" + n.http);
      return [h("a", { href: to.href, rel: "noreferrer" }, "node " + n.node), " "];
    } catch {
      return []; // that is no address
    }
  });
}

// Logging out clears the console's other tabs too.

const otherTabs = new BroadcastChannel("logout " + root);
otherTabs.onmessage = () => clearPage("You are logged out");
let loginWatch = null;

/**
 * @param {string} title
 * @param {string} [problem]
 * @param {string} [provider]
 */
function clearPage(title, problem, provider) {
  closed = true;
  view?.end?.();
  view = null;
  disconnect();
  loginWatch?.end();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  for (const id of ["nav", "link", "health", "login", "logout", "help", "banner", "foot"]) $(id).hidden = true;
  tabs.length = 0;
  onpopstate = reloadWithoutPassword;
  document.title = "raftsman";
  document.documentElement.dataset.link = "closed";
  main.replaceChildren(loginPage(title, problem, provider));
  document.querySelector(".brand").href = home;
}

// endLogin clears all tabs of this origin, and then calls end, which makes the browser forget the login.
function endLogin(end) {
  clearPage("Logging out …");
  otherTabs.postMessage(null);
  end().then((out) => clearPage("You are logged out", out?.warning, out?.provider),
    (err) => clearPage("You are still logged in", err.message + (session.signed_on ? " Reload the page, and log out again." : " Close the browser to log out.")));
}

logins.addEventListener("needed", (e) => {
  if (closed) return;
  if (withPassword) noteLogout();
  clearPage("Your login has ended", withPassword ? session.principal + " was deleted or blocked, or has another password now. The node says: " + e.detail : e.detail);
});
$("login").hidden = !session.sign_on || session.can_log_out;
$("login").addEventListener("click", () => clearPage("Log in"));
$("logout").hidden = !session.can_log_out;
$("logout").title = "Logged in as " + session.principal;
$("logout").addEventListener("click", () => endLogin(logOut));

// Dark and light.

const themes = ["auto", "light", "dark"];
let theme = "auto";
try { theme = localStorage.getItem("theme") || "auto"; } catch { /* not kept, then */ }
function setTheme(to) {
  theme = themes.includes(to) ? to : "auto";
  document.documentElement.dataset.theme = theme;
  text($("theme"), { auto: "◐ Auto", light: "☀ Light", dark: "☾ Dark" }[theme]);
  $("theme").setAttribute("aria-label", "Colours: " + theme + ". Change");
  try { localStorage.setItem("theme", theme); } catch { /* not kept, then */ }
}
$("theme").addEventListener("click", () => setTheme(themes[(themes.indexOf(theme) + 1) % themes.length]));
setTheme(theme);

// Keys.

const keys = [...tabs.map(([, title, key]) => [key, title]), ["/", "filter, or search"], ["j  k", "the next, the previous row"], ["[  ]", "the previous, the next hundred rows"], ["Enter", "open"], ["t", "colours"], ["?", "this list"], ["Esc", "close it, or leave the filter"]];
$("keys").append(h("h2", { id: "keys-title" }, "Keys"), h("dl", {}, keys.map(([k, what]) => h("div", {}, h("dt", {}, h("kbd", {}, k)), h("dd", {}, what)))),
  h("button", { type: "button", onclick: () => $("keys").close() }, "Close"));
$("help").addEventListener("click", () => $("keys").showModal());

addEventListener("keydown", (e) => {
  if (e.ctrlKey || e.metaKey || e.altKey || document.querySelector("dialog[open]")) return;
  if (/^(INPUT|SELECT|TEXTAREA)$/.test(e.target.tagName) && e.target.type !== "checkbox") {
    if (e.key === "Escape") {
      e.preventDefault(); // a browser would empty the filter, and the rows that were found be gone
      e.target.blur();
    }
    return;
  }
  const table = view && view.table;
  const tab = tabs.find(([, , key]) => key === e.key);
  if (tab) go(href(tab[0]));
  else if (e.key === "?") $("keys").showModal();
  else if (e.key === "t") $("theme").click();
  else if (e.key === "/" && table) table.focus();
  else if (e.key === "/" && view && view.search) view.search.select();
  else if (e.key === "[" && table && !table.back.disabled) table.turn(-1);
  else if (e.key === "]" && table && !table.next.disabled) table.turn(1);
  else if (e.key === "j" || e.key === "k") step(e.key === "j" ? 1 : -1);
  else return;
  e.preventDefault();
});

// step moves to the link of the next row, or of the one before.
function step(by) {
  const rows = [...(view?.table?.element || main).querySelectorAll("tbody th a")], at = rows.indexOf(document.activeElement);
  const to = rows[at < 0 ? (by > 0 ? 0 : rows.length - 1) : at + by];
  if (to) to.focus();
}

if (refusal !== null || loginProblem) {
  clearPage("Log in", loginProblem || (refusal.includes("no credentials") ? "" : refusal));
} else if (withPassword && !resumeLogin(session)) {
  endLogin(forgetPassword);
} else {
  if (withPassword) loginWatch = new Poll("/api/dashboard/session", null, 3000, (p) => p.value && loggedOutElsewhere(p.value) && endLogin(forgetPassword));
  open(false);
  tellLink();
  if (session.restricted) pollTopics();
  else connect();
  watch();
}
