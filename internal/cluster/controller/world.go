package controller

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// node is a node that is registered, holds replicas, has a desired state or is about to be
// decommissioned. Its totals count partitions, and planners update them with their own changes.
type node struct {
	id          int32
	up          bool // registered
	incarnation string
	state       string
	wish        string
	rack        *rack
	replicas    int
	maxReplicas int      // 0: no limit
	reserved    int      // the part of maxReplicas that is kept free; see reserveForRebuild
	leads       int      // how often it is the preferred leader
	leading     int      // partitions that it leads now
	arriving    int      // new replicas that are catching up; see noteArrival
	freed       []uint64 // replicas placed on it that it never opens again
	paused      []uint64 // new replicas whose transfers wait for room
	bytes       int64    // of its replicas, as far as their leaders have told
	disk        disk
	bears       outlook // the furthest that its disk holds
	relief      relief
	leaving     string
	away        bool  // what leaves, leaves because the node is away
	index       int   // in world.order, for neighbours and shares
	needed      bool  // see markNeeded
	beside      int32 // partitions that it shares with those chosen so far, while one is placed
	follows     int   // open shards that it follows, while a shard is placed
	ofTopic     int   // preferred leaderships in the topic whose partitions get their own raft groups
}

// takes says that the node may get new replicas.
func (n *node) takes() bool { return n.up && n.state == cluster.StateReady && n.wish == "" }

// has reports whether the node is registered with the disk that holds a replica, and has not removed it.
func (n *node) has(r cluster.Replica) bool {
	return n.up && n.incarnation == r.Incarnation && !slices.Contains(n.freed, r.ID)
}

// vacancies returns how many more partitions the node's --max-replicas allows.
func (n *node) vacancies() int { return cluster.Vacancies(n.maxReplicas, n.replicas+n.reserved) }

// opens reports whether the node would open all its replicas with so many more partitions.
func (n *node) opens(partitions int) bool {
	return partitions <= cluster.Vacancies(cluster.Overcommit*n.maxReplicas, n.replicas)
}

// rack counts what its nodes that take replicas hold together. A node that is
// not registered has one of its own: where it stood is not known.
type rack struct {
	index    int
	nodes    int
	replicas int
}

// world is a view indexed for planning. Plan builds one, and the planners update it in turn.
type world struct {
	view       *cluster.View
	facts      Facts
	ids        *idSource
	nodes      map[int32]*node
	order      []*node // sorted by id
	takers     []*node // those that accept new replicas
	candidates []*node // those whose disks are known, also if they are down and not in order
	racks      int

	assignsDeleted bool // saves isDeleted a lookup for each partition

	groups     []*raftGroup            // partitions' own raft groups in the order of partitions, then the shards
	solos      map[string][]*raftGroup // partitions' own raft groups by topic, sorted by index
	shards     []*raftGroup            // sorted by number
	index      *index
	open       []string            // the topics that may need work, sorted; see index
	partitions []*partition        // those of the open topics, in order
	pinned     map[*partition]bool // an operator chose their nodes

	budget   int             // how many replicas may start to move
	kept     int             // the part of the budget that is reserved for a waiting operation
	moving   int             // raft groups that are not settled
	pending  bool            // a split or an evacuation keeps the balancer waiting
	here     []int           // scratch space: replicas of one raft group in each rack
	said     map[string]bool // reasons of Blocked changes
	resizing map[string]bool // topics whose replication factor an operator is changing
	misfit   misfit
	unraised shortage // further replicas that raft groups find no room for
	shares   *neighbours
	spread   *spreading
	merges   map[*raftGroup][]*raftGroup // see mergedWith
	changes  []Change
}

func newWorld(view *cluster.View, facts Facts) *world {
	facts.Moves = facts.moveLimit(len(view.Nodes))
	w := &world{
		view: view, facts: facts, nodes: map[int32]*node{}, said: map[string]bool{}, resizing: map[string]bool{},
		index: cmp.Or(facts.index, newIndex()), pinned: map[*partition]bool{}, solos: map[string][]*raftGroup{}, budget: facts.Moves, assignsDeleted: view.AssignsDeleted(),
	}
	w.findGroups()
	w.findNodes()
	w.findCandidates()
	w.readStatus()
	w.count()
	w.measureDisks()
	return w
}

// findNodes lists the nodes and racks, and sets the nodes of each raft group.
func (w *world) findNodes() {
	at := func(id int32) *node {
		n := w.nodes[id]
		if n == nil {
			n = &node{id: id}
			w.nodes[id] = n
		}
		return n
	}
	for id, reg := range w.view.Nodes {
		n := at(id)
		n.up, n.incarnation, n.state, n.maxReplicas = true, reg.Incarnation, reg.State, max(reg.MaxReplicas, 0)
	}
	for id, wish := range w.view.Wishes {
		at(id).wish = wish.State
	}
	for _, op := range w.view.Ops {
		asked := op.Kind == cluster.OpDecommission && (op.State == "" || op.State == cluster.OpPending)
		if asked && op.Node > 0 && int64(op.Node) < w.view.NodeIDs.Next {
			at(op.Node) // it may be gone and hold nothing: the others expect it back until then
		}
	}
	all := make([]*node, 0, 3*len(w.groups))
	for _, g := range w.groups {
		from := len(all)
		for _, r := range g.Replicas {
			n := at(r.Node)
			if all = append(all, n); !n.up {
				n.incarnation = r.Incarnation
			}
		}
		g.nodes = slices.Clip(all[from:])
	}
	racks := map[string]*rack{}
	for _, id := range slices.Sorted(maps.Keys(w.nodes)) {
		n := w.nodes[id]
		w.order = append(w.order, n)
		if n.up {
			n.rack = racks[w.view.Nodes[id].Rack]
		}
		if n.rack == nil {
			n.rack = &rack{index: w.racks}
			w.racks++
			if n.up {
				racks[w.view.Nodes[id].Rack] = n.rack
			}
		}
	}
}

// findCandidates gives the nodes that are down their last known disk and limit.
func (w *world) findCandidates() {
	var met []cluster.Node
	if w.facts.Met != nil {
		met = w.facts.Met()
	}
	w.candidates = slices.Clone(w.order)
	for _, reg := range met {
		n := w.nodes[reg.Node]
		if n == nil {
			n = &node{id: reg.Node, rack: &rack{index: w.racks}}
			w.candidates, w.racks = append(w.candidates, n), w.racks+1
		}
		if !n.up {
			n.incarnation, n.maxReplicas = reg.Incarnation, reg.MaxReplicas
		}
	}
	w.candidates = slices.DeleteFunc(w.candidates, func(n *node) bool { return !n.up && n.incarnation == "" })
}

// count adds up what nodes and racks hold.
func (w *world) count() {
	for _, g := range w.groups {
		for i, n := range g.nodes {
			n.replicas += g.weight()
			n.bytes += g.bytes
			if i == 0 {
				n.leads += g.weight()
			}
			if g.leader != nil && g.isNew(g.Replicas[i]) && !g.isPaused(i) {
				w.budget--
				w.noteArrival(n)
			}
		}
		if g.leader != nil && !g.settled() && g.firstPaused() < 0 {
			w.moving++
		}
	}
	w.findTakers()
}

// findTakers lists the nodes that accept new replicas. It runs again when a node's desired state
// changes.
func (w *world) findTakers() {
	w.takers = w.takers[:0]
	for _, n := range w.order {
		n.rack.nodes, n.rack.replicas = 0, 0
	}
	for _, n := range w.order {
		if n.takes() {
			w.takers = append(w.takers, n)
			n.rack.nodes++
			n.rack.replicas += n.replicas
		}
	}
}

// addLoad adds partitions and bytes to the totals of a raft group's nodes.
func addLoad(nodes []*node, partitions int, bytes int64) {
	nodes[0].leads += partitions
	for _, n := range nodes {
		n.replicas += partitions
		n.bytes += bytes
		if n.takes() {
			n.rack.replicas += partitions
		}
	}
}

// blocked reports why a topic or partition cannot be placed.
func (w *world) blocked(tp cluster.TopicPartition, reason string) {
	w.reportOnce(Change{Kind: cluster.Blocked, TP: tp, Reason: reason})
}

// blockedGroup reports why a raft group cannot be changed.
func (w *world) blockedGroup(g *raftGroup, reason string) {
	g.blocked = true
	w.reportOnce(g.change(cluster.Blocked, reason))
}

func (w *world) reportOnce(c Change) {
	if !w.said[c.Reason] {
		w.said[c.Reason] = true
		w.changes = append(w.changes, c)
	}
}

// replace plans a new placement for a raft group, updates the nodes' totals, and returns the placement.
// Replicas with id 0 get a new id.
func (w *world) replace(g *raftGroup, replicas []cluster.Replica, reason string) cluster.Placement {
	c := g.change(cluster.Replace, reason)
	c.CounterRevision = w.ids.revision
	nodes := make([]*node, len(replicas))
	for i := range replicas {
		n := w.nodes[replicas[i].Node]
		nodes[i] = n
		if replicas[i].ID == 0 {
			replicas[i].ID = w.ids.take()
			c.NewIDs++
			n.disk.used = n.disk.used.plus(g.footprint())
			w.noteArrival(n)
		}
	}
	if w.spread != nil {
		w.spread.shift(g.partitions, g.nodes, nodes)
	}
	addLoad(g.nodes, -g.weight(), -g.bytes)
	addLoad(nodes, g.weight(), g.bytes)
	next := c.Placement()
	next.Replicas, next.Initial, next.Former = replicas, slices.Clone(g.Bootstrap()), g.former()
	next.Epoch, next.Generation = max(w.view.Meta.Epoch, g.Epoch), g.Generation+1
	w.changes, g.touched = append(w.changes, c), true
	g.next = next.Replicas
	return *next
}

// awaySince is since when a node has been away; ok is false if it is not, or
// was just seen to go.
func (w *world) awaySince(n *node) (since time.Time, ok bool) {
	if n.up {
		return time.Time{}, false
	}
	since, ok = w.facts.Away[n.id]
	return since, ok
}
