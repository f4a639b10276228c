import { h, put, text, count, plural } from "./dom.js";

/**
 * @template Row
 * @typedef {{title: string, value: (row: Row) => unknown, show?: (row: Row) => unknown, sign?: (row: Row) => unknown,
 *   num?: boolean, wide?: boolean, main?: boolean, class?: string, order?: string}} Column
 */

const maxUnbroken = 40; // characters of a cell that stays on one line

// Table shows rows a page at a time. An update touches only the cells whose value
// has changed, so that focus, selection and scroll position stay. The browser's history
// keeps the filter, the order and the page.
//
// A column has a title and value(row): what it is sorted and compared by. Where
// that is not what is shown, it has show(row), which returns text or an element,
// and sign(row): what that depends on besides the value. Others: num (aligned to the right), wide (left
// out where there is no room), main (the row's name), order (its name at a node that sorts).
//
// A table says that it is empty only in the state "whole". The others are "loading",
// "unknown" (never read), "stale" (not read again) and "partial".
export class Table {
  /**
   * @param {{caption: string, columns: Column<any>[], key: (row: any) => string, sort?: ?[number, boolean], filter?: ?((row: any) => string) | true,
   *   mark?: (row: any) => string, empty?: string, controls?: unknown, pageSize?: number}} options
   *   filter returns the text that is searched, or is true if the node searches
   */
  constructor({ caption, columns, key, sort, filter, mark, empty, controls, pageSize = 100 }) {
    Object.assign(this, { caption, columns, key, filterOn: filter, mark, pageSize });
    const kept = history.state?.tables?.[caption] ?? {};
    this.empty = empty || "nothing";
    [this.by, this.down] = (kept.sort?.[0] < columns.length ? kept.sort : sort) || [0, false];
    this.page = kept.page ?? 0;
    /** @type {any[]} */
    this.rows = [];
    this.state = "loading";
    this.doubt = ""; // why the state is not whole
    this.pages = null; // the Poll of followPages
    this.lines = new Map(); // key → tr
    this.heads = columns.map((c, i) => {
      const button = h("button", { type: "button", class: "sort", onclick: () => this.sortBy(i) }, c.title);
      return h("th", { scope: "col", class: classOf(c) }, button);
    });
    this.body = h("tbody");
    this.note = h("p", { class: "note", role: "status" });
    this.none = h("p", { class: "none" });
    this.input = filter && h("input", { type: "search", class: "filter", placeholder: "Filter", "aria-label": "Filter " + caption, value: kept.filter, oninput: () => this.goTo(0) });
    this.total = h("span", { class: "total" });
    this.back = h("button", { type: "button", class: "quiet back", onclick: () => this.turn(-1) }, "‹ Previous");
    this.next = h("button", { type: "button", class: "quiet next", onclick: () => this.turn(1) }, "Next ›");
    this.pager = h("span", { class: "pager" }, this.back, this.next);
    this.grid = h("div", { class: "grid" }, h("table", {}, h("caption", { class: "unseen" }, caption), h("thead", {}, h("tr", {}, this.heads)), this.body));
    this.element = h("div", { class: "table" },
      h("div", { class: "bar" }, this.input, controls, h("span", { class: "grow" }), this.total, this.pager), this.note, this.grid, this.none);
    this.draw();
  }

  // set shows rows that cannot be out of date or incomplete, such as those of a preview.
  set(rows) {
    this.rows = rows;
    this.state = "whole";
    this.draw();
  }

  /**
   * Shows the rows of a source from now on, and says when they are unknown, old or incomplete.
   * @param {import("./store.js").Source} source
   * @param {(value: any) => any[]} [rowsOf]
   * @param {(value: any) => unknown} [gapOf] returns sentences that say why rows may be missing, if they may
   */
  follow(source, rowsOf = (value) => value, gapOf = () => "") {
    this.reread = () => {
      const { value, error } = source;
      this.rows = value ? rowsOf(value) : [];
      [this.state, this.doubt] = judge(value, error, value && (source.gap || gapOf(value)));
      if (source.pending) this.state = "loading";
      this.draw();
    };
    source.listen(this.reread);
    this.reread();
  }

  /**
   * Is follow for a list that the node filters, sorts and pages. Its answers have total and incomplete.
   * @param {import("./store.js").Poll} poll
   * @param {(value: any) => any[]} rowsOf
   */
  followPages(poll, rowsOf) {
    this.pages = poll;
    poll.choice = this.choice();
    this.follow(poll, rowsOf, (value) => value.incomplete);
  }

  choice() {
    const order = this.columns[this.by].order;
    return { filter: this.input?.value ?? "", first: this.page * this.pageSize, count: this.pageSize, ...(order && { sort: order }), ...(!this.down && { ascending: 1 }) };
  }

  sortBy(i) {
    this.down = this.by === i ? !this.down : Boolean(this.columns[i].num);
    this.by = i;
    this.goTo(0);
  }

  turn(by) {
    this.goTo(this.page + by);
    this.element.scrollIntoView({ block: "start" });
  }

  // goTo shows a page, after the viewer has changed that, the filter or the order.
  goTo(page) {
    this.page = page;
    const kept = { filter: this.input?.value, sort: [this.by, this.down], page };
    if (!this.element.closest("dialog")) history.replaceState({ ...history.state, tables: { ...history.state?.tables, [this.caption]: kept } }, "");
    if (!this.pages) return this.draw();
    this.pages.choose(this.choice());
    this.reread();
  }

  sorted(rows) {
    const value = this.columns[this.by].value, sign = this.down ? -1 : 1;
    return rows.map((r) => [value(r), r]).sort(([a, x], [b, y]) => sign * compare(a, b) || compare(this.key(x), this.key(y))).map(([, r]) => r);
  }

  // found returns the rows of the page, and how many match on all pages.
  found() {
    if (this.pages) {
      const total = this.pages.value?.total ?? 0;
      return { visible: total > this.pageSize ? this.rows : this.sorted(this.rows), total };
    }
    const words = this.input ? this.input.value.toLowerCase().split(/\s+/).filter(Boolean) : [];
    const matches = (row) => {
      const searched = this.filterOn(row).toLowerCase();
      return words.every((word) => searched.includes(word));
    };
    const rows = this.sorted(words.length ? this.rows.filter(matches) : this.rows);
    return { visible: rows.slice(this.page * this.pageSize, (this.page + 1) * this.pageSize), total: rows.length };
  }

  draw() {
    const { visible, total } = this.found();
    const last = Math.max(0, Math.ceil(total / this.pageSize) - 1);
    const shrunk = this.page > last && this.state !== "loading" && this.state !== "unknown";
    if (shrunk) return this.goTo(last);
    this.heads.forEach((th, i) => {
      const order = i === this.by ? (this.down ? "descending" : "ascending") : "none";
      if (th.getAttribute("aria-sort") !== order) th.setAttribute("aria-sort", order);
      th.firstChild.disabled = Boolean(this.pages) && last > 0 && !this.columns[i].order;
    });
    this.drawRows(visible);
    this.element.dataset.state = this.state;
    text(this.note, this.doubt);
    this.note.hidden = !this.doubt;
    text(this.none, visible.length ? "" : this.emptyText());
    this.none.hidden = !this.none.textContent;
    this.grid.hidden = !visible.length;
    this.pager.hidden = last === 0;
    this.back.disabled = this.page === 0;
    this.next.disabled = this.page >= last;
    text(this.total, visible.length ? this.totalText(visible.length, total) : "");
  }

  emptyText() {
    if (this.state === "loading") return "Loading …";
    if (this.state !== "whole") return "";
    const filtered = this.input?.value.trim() && (this.pages || this.rows.length);
    return filtered ? "No row matches the filter." : this.empty;
  }

  totalText(shown, total) {
    const first = this.page * this.pageSize, known = this.state === "partial" ? " known" : "";
    if (total > this.pageSize) return count(first + 1) + "–" + count(first + shown) + " of " + count(total) + known;
    return (total < this.rows.length ? count(total) + " of " + count(this.rows.length) : plural(total, "row")) + known;
  }

  drawRows(visible) {
    const keep = new Set();
    let at = this.body.firstChild;
    for (const row of visible) {
      const key = this.key(row);
      keep.add(key);
      let tr = this.lines.get(key);
      if (!tr) {
        tr = h("tr", { "data-key": key }, this.columns.map((c) => h(c.main ? "th" : "td", { class: classOf(c), "data-title": c.title, scope: c.main ? "row" : null })));
        this.lines.set(key, tr);
      }
      this.fill(tr, row);
      if (tr === at) at = at.nextSibling;
      else {
        const focused = tr.contains(document.activeElement) ? document.activeElement : null;
        this.body.insertBefore(tr, at);
        focused?.focus({ preventScroll: true });
      }
    }
    for (const [key, tr] of this.lines) if (!keep.has(key)) { tr.remove(); this.lines.delete(key); }
  }

  fill(tr, row) {
    this.columns.forEach((c, i) => {
      const td = tr.children[i], value = c.value(row), sign = (c.sign ? c.sign(row) + "\u0000" : "") + (typeof value) + value;
      if (td.signature !== sign) {
        put(td, sign, () => (c.show ? c.show(row) : value === null || value === undefined ? "–" : String(value)));
        td.classList.toggle("long", td.textContent.length > maxUnbroken);
        if (value !== null && value !== undefined) td.setAttribute("data-value", value);
        else td.removeAttribute("data-value");
      }
    });
    const mark = this.mark ? this.mark(row) : "";
    if (tr.className !== mark) tr.className = mark;
  }

  // focus selects what the filter holds: what is typed next takes its place.
  focus() { if (this.input) this.input.select(); }
}

// judge returns a table's state, and what it says about it.
function judge(value, error, gap) {
  if (!value) return error ? ["unknown", "This list could not be read: " + error] : ["loading", ""];
  if (error) return ["stale", "This list is not current: " + error];
  return gap ? ["partial", "This list may be incomplete. " + gap] : ["whole", ""];
}

function classOf(c) {
  return [c.num && "num", c.wide && "wide", c.main && "name", c.class].filter(Boolean).join(" ") || null;
}

const collator = new Intl.Collator("en", { numeric: true });

function compare(a, b) {
  if (a === b) return 0;
  if (a === null || a === undefined) return -1;
  if (b === null || b === undefined) return 1;
  if (typeof a === "number" && typeof b === "number") return a - b;
  const internal = String(a).startsWith("__") - String(b).startsWith("__"); // such topics come last
  return internal || collator.compare(String(a), String(b));
}
