package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Recover plans the unclean recovery of a raft group that has lost its majority. note.From is the
// surviving replica; if the placement no longer names it, it is on survivorNode. Recover completes the
// note, and adds new replicas on ready nodes up to the replication factor. Initial is unchanged, so
// that no replica bootstraps an empty raft group. If note.From is 0, nothing survived and the raft
// group does start empty.
func Recover(view *cluster.View, id cluster.RaftGroupID, note cluster.Recovery, survivorNode cluster.Node) (Change, error) {
	w := newWorld(view, Facts{})
	w.ids = newIDs(w)
	return w.recover(id, note, survivorNode)
}

func (w *world) recover(id cluster.RaftGroupID, note cluster.Recovery, survivorNode cluster.Node) (Change, error) {
	view, ids := w.view, w.ids
	a, ok := view.RaftGroup(id)
	switch {
	case view.Meta == nil || !ok:
		return Change{}, fmt.Errorf("%s has no assignment", id)
	case view.IsInvalid(id):
		return Change{}, fmt.Errorf("a key of %s is invalid in etcd: fix the key first", id)
	}
	if view.IsDeleted(id) {
		return Change{}, fmt.Errorf("%s is being deleted", id)
	}
	survivor := cluster.Replica{Node: survivorNode.Node, Incarnation: survivorNode.Incarnation}
	if i := slices.IndexFunc(a.Replicas, func(r cluster.Replica) bool { return r.ID == note.From }); i >= 0 {
		survivor = a.Replicas[i]
	}
	empty := note.From == 0
	if !empty && (survivor.Node == 0 || a.IsGivenUp(note.From)) {
		return Change{}, fmt.Errorf("replica %d does not belong to %s, whose replicas are %s", note.From, id, cluster.FormatReplicas(a.Replicas))
	}
	note.Into = ids.take()
	for _, rs := range [][]cluster.Replica{a.Replicas, a.Initial, a.Former} {
		for _, r := range rs {
			note.GivenUp = append(note.GivenUp, r.ID)
		}
	}
	if a.Recovered != nil {
		note.GivenUp = append(note.GivenUp, a.Recovered.GivenUp...)
	}
	slices.Sort(note.GivenUp)
	note.GivenUp = slices.Compact(note.GivenUp)

	next, home := a, int32(0)
	next.Initial, next.Former, next.Replicas = nil, nil, nil
	reason := "re-created without its records, all replicas were lost"
	if empty {
		// Nobody inherits: Into is no replica's id, and From any of the lost ones.
		note.From = a.Replicas[0].ID
	} else {
		reason = fmt.Sprintf("recovered from replica %d, a majority was lost", note.From)
		home, survivor.ID = survivor.Node, note.Into
		next.Initial = slices.Clone(a.Bootstrap())
		// The group's only member, until it has taken the others in.
		next.Former = []cluster.Replica{survivor}
		next.Replicas = slices.Clone(next.Former)
	}
	want := max(int(view.Topics.Get(id.Topic()).ReplicationFactor), len(a.Replicas))
	for _, n := range w.companions(len(view.PartitionsOf(id)), home, want-len(next.Replicas)) {
		next.Replicas = append(next.Replicas, cluster.Replica{Node: n.Node, ID: ids.take(), Incarnation: n.Incarnation})
	}
	if len(next.Replicas) == 0 {
		return Change{}, fmt.Errorf("no node is ready to take %s", id)
	}
	next.Epoch, next.Generation = max(view.Meta.Epoch, a.Epoch), a.Generation+1
	next.Recovered = &note
	return Change{
		Kind: cluster.Replace, RaftGroup: next, Revision: a.ModRevision,
		CounterRevision: ids.revision, NewIDs: len(next.Replicas), Reason: reason,
	}, nil
}

// companions are up to n ready nodes for new replicas beside the one at home:
// those with room for so many partitions first, then those in other racks, then those that hold the fewest replicas.
// Drained nodes follow, because nothing adds a missing replica later. Nodes that could not open all their replicas come last.
func (w *world) companions(partitions int, home int32, n int) []cluster.Node {
	view := w.view
	excess := func(n cluster.Node) int { return max(partitions-w.nodes[n.Node].vacancies(), 0) }
	holds := map[int32]int{}
	for a := range view.RaftGroups() {
		for _, r := range a.Replicas {
			holds[r.Node]++
		}
	}
	var free []cluster.Node
	for _, id := range view.NodeIDList() {
		if node := w.nodes[id]; id != home && (node.takes() || node.wish == cluster.WishDrained && node.opens(partitions)) {
			free = append(free, view.Nodes[id])
		}
	}
	rank := func(n cluster.Node) int {
		switch node := w.nodes[n.Node]; {
		case !node.opens(partitions):
			return 2
		case !node.takes():
			return 1
		}
		return 0
	}
	racks := map[string]int{view.Nodes[home].Rack: 1}
	var chosen []cluster.Node
	for len(chosen) < n && len(free) > 0 {
		slices.SortStableFunc(free, func(a, b cluster.Node) int {
			return cmp.Or(rank(a)-rank(b), excess(a)-excess(b), cmp.Compare(racks[a.Rack], racks[b.Rack]), cmp.Compare(holds[a.Node], holds[b.Node]), cmp.Compare(a.Node, b.Node))
		})
		racks[free[0].Rack]++
		chosen, free = append(chosen, free[0]), free[1:]
	}
	return chosen
}
