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
		next.Replicas = append(next.Replicas, cluster.Replica{Node: n.id, ID: ids.take(), Incarnation: n.incarnation})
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

// companions are up to count ready or drained nodes for new replicas beside the one at home. Replica limits
// only rank them, because raiseRecovered would wait for room.
func (w *world) companions(partitions int, home int32, count int) (chosen []*node) {
	here := make([]int, w.racks)
	if n := w.nodes[home]; n != nil {
		here[n.rack.index]++
	}
	rank := func(n *node) []int {
		return []int{max(partitions-cluster.Vacancies(cluster.Overcommit*n.maxReplicas, n.replicas), 0), n.stateRank(), max(partitions-n.vacancies(), 0), here[n.rack.index], n.replicas}
	}
	free := slices.DeleteFunc(slices.Clone(w.order), func(n *node) bool {
		return n.id == home || !n.takes() && !(n.up && n.wish == cluster.WishDrained && n.opens(partitions))
	})
	for len(chosen) < count && len(free) > 0 {
		slices.SortFunc(free, func(a, b *node) int { return cmp.Or(slices.Compare(rank(a), rank(b)), cmp.Compare(a.id, b.id)) })
		here[free[0].rack.index]++
		chosen, free = append(chosen, free[0]), free[1:]
	}
	return chosen
}
