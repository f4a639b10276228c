package cluster

import (
	"cmp"
	"fmt"
	"slices"
)

// A restore takes the newest placement in any view, unless the raft group itself has reached a
// newer one.

// assignments returns the assignments to restore for the partitions of topics.
func (r *restorer) assignments(topics map[string]Topic, reports map[TopicPartition]ReplicaEvidence) map[TopicPartition]Assignment {
	best, from := map[TopicPartition]Assignment{}, map[TopicPartition]*witness{}
	for _, w := range r.views {
		for tp, a := range w.v.Assignments.All() {
			if topics[tp.Topic].ID != a.TopicID {
				continue
			}
			have := best[tp]
			// A partition only ever leaves a shard for one with a higher number.
			newer := cmp.Or(cmp.Compare(a.Shard, have.Shard), a.Compare(have.Epoch, have.Generation)) > 0
			if r.noteConflict(tp, have.Placement, from[tp], a.Placement, w, newer); newer {
				best[tp], from[tp], r.raw[tp.key()] = a, w, w.pic.items[tp.key()].sensible()
			}
		}
	}
	for tp, report := range reports {
		if best[tp].Shard != 0 && report.Shard <= best[tp].Shard {
			continue // the controller updates the copy of the shard's placement
		}
		a, ok := Assignment{TopicID: report.TopicID, Shard: report.Shard, Slot: report.Slot}, false
		if a.Placement, ok = r.reached(tp, report, best[tp].Placement); ok {
			best[tp] = a
			delete(r.raw, tp.key())
		}
	}
	return best
}

// shards returns the shards to restore. Their slots continue a margin above all that are known to be
// used, because a missing node or a closed replica may know of more.
func (r *restorer) shards(reports map[RaftGroupID]ReplicaEvidence) map[RaftGroupID]RaftGroup {
	best, from, nextSlot := map[RaftGroupID]RaftGroup{}, map[RaftGroupID]*witness{}, map[RaftGroupID]uint32{}
	for _, w := range r.views {
		for _, g := range w.v.Shards {
			if _, dead := r.dead[g.ID.Ref().TombstoneID]; dead {
				continue
			}
			have := best[g.ID]
			newer := g.Compare(have.Epoch, have.Generation) > 0
			if r.noteConflict(g.ID, have.Placement, from[g.ID], g.Placement, w, newer); newer {
				best[g.ID], from[g.ID] = g, w
			}
			nextSlot[g.ID] = max(nextSlot[g.ID], g.NextSlot)
		}
	}
	for _, t := range r.all {
		for _, rep := range t.Replicas {
			id := DecodeRaftGroupID(rep.Topic, rep.TopicID, rep.Partition)
			nextSlot[id] = max(nextSlot[id], rep.NextSlot, 1)
		}
	}
	for id, report := range reports {
		if p, ok := r.reached(id, report, best[id].Placement); ok {
			best[id] = RaftGroup{ID: id, Placement: p, Split: best[id].Split}
		}
	}
	for id, g := range best {
		g.NextSlot = nextSlot[id] + slotMargin
		best[id] = g
	}
	return best
}

// noteConflict reports it in the plan if two views disagree on a placement. ofA may be nil.
func (r *restorer) noteConflict(name fmt.Stringer, a Placement, ofA *witness, b Placement, ofB *witness, takeB bool) {
	if ofA == nil || a.SameAs(b) {
		return
	}
	taken := a
	if takeB {
		taken = b
	}
	text := func(p Placement) string {
		return fmt.Sprintf("%d.%d (%s)", p.Epoch, p.Generation, FormatReplicas(p.Replicas))
	}
	r.differ("%s is %s to %s and %s to %s; %s is taken", name, text(a), ofA.who(), text(b), ofB.who(), text(taken))
}

// reports returns the most reliable replica's report for each partition and shard that is restored.
func (r *restorer) reports(topics map[string]Topic) (partitions map[TopicPartition]ReplicaEvidence, shards map[RaftGroupID]ReplicaEvidence) {
	partitions, shards = map[TopicPartition]ReplicaEvidence{}, map[RaftGroupID]ReplicaEvidence{}
	for _, t := range r.all {
		for _, rep := range t.Replicas {
			if _, dead := r.dead[rep.TopicID]; dead || len(rep.Voters) == 0 || rep.Partition < 0 {
				continue
			}
			if id := DecodeRaftGroupID(rep.Topic, rep.TopicID, rep.Partition); id.IsShard() {
				keepReliable(shards, id, rep)
			} else if topic := topics[rep.Topic]; topic.ID == rep.TopicID && rep.Partition < topic.Partitions {
				keepReliable(partitions, id.tp, rep)
			}
		}
	}
	return partitions, shards
}

// keepReliable prefers a report from a later shard, then a leader's, then that with the higher term.
func keepReliable[K comparable](best map[K]ReplicaEvidence, key K, rep ReplicaEvidence) {
	switch have, known := best[key]; {
	case known && rep.Shard < have.Shard:
	case !known, rep.Shard > have.Shard, rep.Leading && !have.Leading, rep.Leading == have.Leading && rep.Term > have.Term:
		best[key] = rep
	}
}

// reached returns a placement with a raft group's actual voters, if they are newer than have.
func (r *restorer) reached(name fmt.Stringer, report ReplicaEvidence, have Placement) (p Placement, ok bool) {
	if have.Compare(report.Epoch, report.Generation) >= 0 {
		return p, false
	}
	p = Placement{Initial: have.Bootstrap(), Epoch: r.plan.meta.Epoch, Generation: report.Generation + 1, Recovered: have.Recovered}
	for _, id := range report.Voters {
		rep, ok := r.nodes[id]
		if !ok {
			r.differ("%s: its group has reached %d.%d with replica %d, and nobody knows on which node that is; %d.%d is kept",
				name, report.Epoch, report.Generation, id, have.Epoch, have.Generation)
			return p, false
		}
		p.Replicas = append(p.Replicas, rep)
	}
	slices.SortStableFunc(p.Replicas, func(x, y Replica) int { return preference(have, x.ID) - preference(have, y.ID) })
	if len(p.Initial) == 0 {
		p.Initial = slices.Clone(p.Replicas)
	}
	if p.check() != nil {
		r.differ("%s: its group's configuration (%s) can't be an assignment; %d.%d is kept", name, FormatReplicas(p.Replicas), have.Epoch, have.Generation)
		return p, false
	}
	r.differ("%s: its group has reached %d.%d (%s), the views know of %d.%d; the group's is taken",
		name, report.Epoch, report.Generation, FormatReplicas(p.Replicas), have.Epoch, have.Generation)
	return p, true
}

// preference returns a replica's position in a placement. Unknown replicas come last.
func preference(p Placement, id uint64) int {
	if i := slices.IndexFunc(p.Replicas, func(r Replica) bool { return r.ID == id }); i >= 0 {
		return i
	}
	return len(p.Replicas)
}
