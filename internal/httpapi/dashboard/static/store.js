import { home, request } from "./request.js";

// The store holds what the node said last, and knows how old that is.

/**
 * A Source is what a table follows: a Poll, or some items of the store. value is the last answer, or null. error says
 * why there is no newer one, and gap why it may lack something. listen calls a function whenever any of them changes.
 * @typedef {{value: any, error: string, gap?: string, pending?: boolean, listen: (f: () => void) => void}} Source
 */

const lateBy = 2000; // ms that a message may be late before the page says so
const renewAfter = 8000; // ms without a message after which the connection is made anew
const afterRefusal = 30000; // ms until a refused request is made again

const refused = (answer) => answer.status === 401 || answer.status === 403;

export const store = {
  items: new Map(), // key → value: see internal/httpapi/dashboard/state.go
  points: [], // of the drawn lines
  page: "", // digest of the page that the node serves
  outdated: false, // the node serves another page than this one
  connected: false,
  reason: "", // why not
  refused: false, // the node responds, but not to this viewer
  known: false, // a message has arrived
  heard: 0, // performance.now() when the last one was made, which may be before the page was loaded
  clock: 0, // the node's clock in it
  within: 1000,
  seq: 0,

  // age of everything here, in ms.
  get age() { return this.known ? performance.now() - this.heard : 0; },
  // now is the node's clock at this moment.
  get now() { return this.clock + this.age; },
  get live() { return this.connected && this.age < this.within + lateBy; },
  get cluster() { return this.items.get("cluster"); },

  get(key) { return this.items.get(key); },
  // all returns the values whose keys have a prefix.
  all(prefix) {
    const found = [];
    for (const [key, value] of this.items) if (key.startsWith(prefix)) found.push(value);
    return found;
  },
  /**
   * Returns the values whose keys have a prefix as a Source, which notifies until the page changes.
   * @param {string} prefix
   * @returns {Source}
   */
  under: (prefix) => ({
    get value() { return store.all(prefix); },
    get error() { return storeError(); },
    get gap() { return storeGap(); },
    listen: (f) => followers.push({ prefix, f }),
  }),
};

const storeError = () => (store.live ? "" : store.reason || "the node does not respond");
const storeGap = () => (store.cluster?.detached ? "Node " + store.cluster.node + " cannot reach the cluster’s metadata, so it shows its last copy." : "");

let followers = [];
let condition = ""; // of the store, as the followers know it

// forgetFollowers is called when a page ends.
export function forgetFollowers() { followers = []; }

// notify calls the followers of the keys that changed (null: all).
function notify(changed) {
  const before = condition;
  condition = storeError() + storeGap();
  const keys = changed && condition === before ? [...changed] : null;
  for (const { prefix, f } of followers) if (!keys || keys.some((key) => key.startsWith(prefix))) f();
}

const listeners = new Set();

// onChange calls f after each message with the keys that changed (null: all).
export function onChange(f) {
  listeners.add(f);
  return () => listeners.delete(f);
}

// onLink calls f when the connection was made or lost.
let tellLink = () => {};
export function onLink(f) { tellLink = f; }

function take(m) {
  let changed = null;
  if (m.reset) {
    store.items.clear();
    store.points = [];
    if (store.page && m.page !== store.page) store.outdated = true;
    store.page = m.page;
  } else {
    changed = new Set(m.del || []);
    for (const key of m.del || []) store.items.delete(key);
  }
  for (const [key, value] of Object.entries(m.set || {})) {
    store.items.set(key, value);
    if (changed) changed.add(key);
  }
  if (m.points) store.points = store.points.concat(m.points).filter((p) => p.t > m.now - 3600000);
  store.known = true;
  store.heard = performance.now() - (m.age || 0);
  store.clock = m.now;
  store.within = m.within;
  store.seq = m.seq;
  store.connected = true;
  store.refused = false;
  store.reason = "";
  notify(changed);
  for (const f of listeners) f(changed);
}

let source = null;
let made = 0;
let retry = null;
let watching = null;
let topics = null;

export function connect() {
  clearTimeout(retry);
  retry = null;
  if (source) source.close();
  made = performance.now();
  const mine = (source = new EventSource(home + "api/dashboard/events"));
  mine.onmessage = (e) => {
    const was = store.live;
    take(JSON.parse(e.data));
    if (!was) tellLink();
  };
  mine.onerror = () => {
    if (mine !== source) return;
    store.connected = false;
    // The browser tries again by itself, unless the answer was an error.
    if (mine.readyState === EventSource.CLOSED && !retry) retry = setTimeout(explain, 1000);
    tellLink();
  };
}

// pollTopics replaces connect for a viewer who may not describe the cluster.
export function pollTopics() {
  let taken = 0;
  topics = new Poll("/api/dashboard/topics", null, 2000, (p) => {
    if (p.at > taken) take(p.value);
    taken = p.at;
    store.connected = Boolean(p.value) && !p.error;
    store.reason = p.error;
    tellLink();
  });
}

// disconnect ends the store's requests, and forgets what it holds.
export function disconnect() {
  clearInterval(watching);
  clearTimeout(retry);
  source?.close();
  source = null;
  topics?.end();
  forgetFollowers();
  store.items.clear();
  store.known = false;
}

// explain asks why the node does not send events, and connects again.
async function explain() {
  try {
    const answer = await request("/api/dashboard/state");
    if (!answer.ok) store.reason = (await answer.json()).error || "";
    store.refused = refused(answer);
    if (store.refused && source) return void (retry = setTimeout(explain, afterRefusal));
  } catch {
    store.refused = false;
    store.reason = "";
  }
  if (source) connect();
}

// watch notices a connection that brings nothing, though nobody said that it broke.
export function watch() {
  watching = setInterval(() => {
    if (source && !retry && performance.now() - Math.max(store.heard, made) > store.within + renewAfter) {
      store.connected = false;
      connect();
    }
    notify(new Set());
    tellLink();
  }, 500);
}

// Poll asks for something again and again while a view shows it. It is a Source.
export class Poll {
  constructor(path, query, every, then, paused) {
    this.path = path;
    this.query = query || {};
    this.choice = {}; // see choose
    this.pending = false; // value is the answer to an earlier choice
    this.every = every;
    this.listeners = then ? [then] : [];
    this.value = null; // the last good answer
    this.at = 0; // performance.now() of it
    this.error = ""; // why there is no newer one
    this.ended = false;
    this.paused = Boolean(paused);
    this.stop = new AbortController();
    this.timer = setTimeout(() => this.ask()); // after the view has been made
  }

  listen(f) { this.listeners.push(f); }

  // choose replaces the part of the query that the viewer chooses, such as a filter.
  choose(choice) {
    this.choice = choice;
    this.pending = true;
    this.refresh();
  }

  async ask() {
    const stop = new AbortController();
    this.stop = stop;
    const limit = setTimeout(() => stop.abort(), 8000);
    const answer = this.paused || document.hidden ? null : await this.fetch(stop.signal);
    clearTimeout(limit);
    if (this.ended || stop !== this.stop) return;
    if (answer) this.take(answer);
    this.timer = setTimeout(() => this.ask(), answer?.refused ? afterRefusal : this.every);
    for (const f of this.listeners) f(this);
  }

  // fetch returns a value or an error.
  async fetch(signal) {
    const query = String(new URLSearchParams({ ...this.query, ...this.choice }));
    try {
      const answer = await request(this.path + (query && "?" + query), { signal });
      if (answer.ok) return { value: await answer.json() };
      const said = await answer.json().catch(() => ({}));
      return { error: said.error || said.message || "the node responded with " + answer.status, refused: refused(answer) };
    } catch {
      return { error: "the node does not respond" };
    }
  }

  take({ value, error = "" }) {
    this.error = error;
    if (!error) {
      this.value = value;
      this.at = performance.now();
    } else if (this.pending) {
      this.value = null;
    }
    this.pending = false;
  }

  // refresh asks now, instead of at the next turn.
  refresh() {
    if (this.ended) return;
    clearTimeout(this.timer);
    this.stop.abort();
    return this.ask();
  }

  end() {
    this.ended = true;
    clearTimeout(this.timer);
    this.stop.abort();
  }

  // old says how old the answer is when that is worth saying, else "".
  get age() { return this.at ? performance.now() - this.at : 0; }
  get stale() { return this.value !== null && (this.error !== "" || this.age > this.every + 4000); }
}
