import { home, root } from "./request.js";

// A browser keeps a password for each origin until it is closed. A cookie that lasts as long notes which logout was
// the latest when this origin's login began. See internal/security/access/logout.go.

/** @typedef {{principal: string, logout?: string}} Session */

const cookie = `raftsman-login-${location.port}=`; // all ports of a host share their cookies
const loggedOut = "out";

/** @returns {Session | typeof loggedOut | null} */
function recall() {
  const value = document.cookie.split("; ").find((c) => c.startsWith(cookie))?.slice(cookie.length);
  try {
    return JSON.parse(decodeURIComponent(value ?? "null"));
  } catch {
    return null;
  }
}

/** @param {Session | typeof loggedOut} login */
function remember(login) {
  const kept = login === loggedOut ? login : { principal: login.principal, logout: login.logout };
  // biome-ignore lint/suspicious/noDocumentCookie: the cookie has to be set before the page goes on
  document.cookie = `${cookie}${encodeURIComponent(JSON.stringify(kept))}; path=${root}; secure; samesite=lax`;
}

/** Reports whether Back or Forward has led to this page. */
const isRevisit = () => /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"))[0]?.type === "back_forward";

/**
 * Reports whether the user has logged out elsewhere since this login began.
 * @param {Session} session
 */
export function loggedOutElsewhere({ principal, logout }) {
  const begun = recall();
  return begun !== null && begun !== loggedOut && begun.principal === principal && Boolean(logout) && logout !== begun.logout;
}

/**
 * Notes the login of a page that is being loaded, or returns false if that login has ended. Back undoes no logout,
 * although an earlier address may hold the password.
 * @param {Session} session
 */
export function resumeLogin(session) {
  if (loggedOutElsewhere(session) || (recall() === loggedOut && isRevisit())) return false;
  remember(session);
  return true;
}

/** Notes that the browser no longer has a valid password. */
export const noteLogout = () => remember(loggedOut);

/**
 * Makes the browser forget this origin's password. No request may follow, or the browser may ask for one.
 * @returns {Promise<void>}
 */
export const forgetPassword = () => new Promise((resolve, reject) => {
  // Unlike fetch, this replaces the browser's cached login, and shows no prompt when the node refuses it.
  const request = new XMLHttpRequest();
  request.open("GET", `${home}ui/forget-password`, true, "logged-out", "none");
  request.onloadend = () => {
    if (request.status !== 401) return reject(new Error("The node does not respond."));
    noteLogout();
    resolve();
  };
  request.send();
});

/** Loads the page again. Unlike a reload, this drops a password from the address and from the history. */
export const reloadWithoutPassword = () => location.replace(location.origin + location.pathname + location.search);

export const addressHasPassword = () => new URL(document.baseURI).password !== "";

/** Begins a new login with the password in the address, so that an earlier logout at another node does not end it. */
export async function beginLogin() {
  if (isRevisit()) return;
  const { username, password } = new URL(document.baseURI);
  const bytes = `${username}:${password}`.replace(/%([\da-f]{2})/gi, (_, hex) => String.fromCharCode(Number.parseInt(hex, 16)));
  // The page itself proves nothing, because the browser may have sent an earlier password for it.
  const response = await fetch(`${home}api/dashboard/session`, { credentials: "omit", headers: { Authorization: `Basic ${btoa(bytes)}` } });
  if (response.ok) remember(await response.json());
}
