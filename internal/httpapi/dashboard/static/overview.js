import { h, put, bytes, count, link, href, plural, rate, seconds, time, text } from "./dom.js";
import { store } from "./store.js";
import { attentionCard } from "./attention.js";
import { chartCard } from "./chart-card.js";
import { Table } from "./table.js";
import { findings, health, nodeColumns, nodeLink, nodeRows } from "./parts.js";

const charts = [
  { title: "Records stored per second", write: rate, lines: [{ of: "records", label: "all nodes", color: "a" }] },
  { title: "Bytes per second", write: bytes, base: 1024, lines: [{ of: "in", label: "in", color: "a" }, { of: "out", label: "out", color: "b" }] },
  { title: "Produce latency", write: seconds, lines: [{ of: "p50", label: "p50", color: "a" }, { of: "p99", label: "p99", color: "b" }] },
  { title: "Commit and fsync", write: seconds, lines: [{ of: "commit", label: "commit p99", color: "a" }, { of: "fsync", label: "fsync p99", color: "b" }] },
];

// tile is a number with its name, and what there is to say about it.
function tile(name, value, more, kind, to) {
  return h(to ? "a" : "div", { class: "tile " + (kind || ""), href: to }, h("span", { class: "name" }, name), h("span", { class: "big", "data-tile": name }, value), h("span", { class: "more" }, more));
}

export function overview(main) {
  const status = h("section", { class: "card" }), tiles = h("section", { class: "tiles", "aria-label": "Numbers" });
  const drawn = chartCard("Throughput and latency", "Averages of the responding nodes", charts);
  const nodes = new Table({ caption: "Nodes", columns: nodeColumns, key: (n) => String(n.node) });
  const winners = h("section", { class: "card" });
  const attention = attentionCard();
  nodes.mark = (n) => (n.alive ? "" : "bad");
  nodes.follow(store.under(""), nodeRows);
  main.append(h("h1", { class: "unseen" }, "Overview"), status, attention.element, tiles, drawn.element,
    h("section", { class: "card" }, h("h2", {}, link(href("nodes"), "Nodes")), nodes.element), winners);
  return {
    title: "Overview",
    update() {
      const c = store.cluster;
      put(status, JSON.stringify(c.health), () => [h("h2", {}, "Health ", health(c.health.state)), findings(c.health.findings)]);
      put(tiles, JSON.stringify([c, store.all("winners")]), () => [
        tile("Nodes", c.nodes_up + " of " + c.nodes, "reachable", c.nodes_up < c.nodes ? "bad" : "", href("nodes")),
        tile("Controller", c.winner > 0 ? "node " + c.winner : "none", since(c), c.winner > 0 ? "" : "warn"),
        tile("Topics", count(c.topics), "", "", href("topics")),
        tile("Partitions", count(c.partitions), c.moving ? plural(c.moving, "is moving", "are moving") : "", "", href("partitions")),
        tile("Without a leader", count(c.leaderless), "partitions", c.leaderless ? "bad" : "", href("partitions", { odd: 1 })),
        tile("Under-replicated", count(c.under_replicated), "partitions", c.under_replicated ? "warn" : "", href("partitions", { odd: 1 })),
        tile("Operations", count(c.operations), c.rebalance_paused ? "rebalancing is paused" : "running or waiting", c.rebalance_paused ? "warn" : "", href("operations")),
        tile("etcd", c.etcd_there ? "reachable" : "unreachable", c.source === "etcd" ? "node " + c.node + "’s view" : "from node " + c.node + "’s disk", c.etcd_there ? "" : "warn"),
      ]);
      drawn.set(store.points);
      const terms = store.get("winners") || [];
      put(winners, JSON.stringify([terms, c.winner]), () => [
        h("h2", {}, "Controllers"),
        h("p", { class: "dim" }, "The controller places and moves replicas. These are the terms that the responding nodes have seen since they started, newest first."),
        terms.length ? h("ol", { class: "winners" }, terms.map((w, i) => h("li", { "data-revision": w.revision }, nodeLink(w.node), " ",
          h("span", { class: "nowrap" }, (w.before ? "before " : "since ") + time(w.seen)), " ", i > 0 && [h("span", { class: "dim nowrap" }, "until " + time(terms[i - 1].seen)), " "],
          h("span", { class: "dim nowrap" }, "revision " + count(w.revision))))) : h("p", { class: "none" }, "No controller has been seen yet."),
      ]);
    },
    tick() {
      if (store.live) return;
      drawn.set(store.points);
      nodes.draw();
    },
    end() {
      drawn.end();
      attention.end();
    },
  };
}

function since(c) {
  const [w] = store.get("winners") || [];
  return w && w.node === c.winner ? (w.before ? "before " : "since ") + time(w.seen) : c.winner > 0 ? "" : "nothing is placed or moved";
}
