package controller

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/base/invariants"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// checkedPlan is runPlanners with the invariants of checkPlan, and one more: an index changes no plan.
func checkedPlan(view *cluster.View, facts Facts) (changes []Change, balanced bool) {
	if facts.Met != nil {
		facts.Met = sync.OnceValue(facts.Met)
	}
	if ask := facts.StopObstacles; ask != nil { // both plans get the same answers
		answers := map[int32][]health.Obstacle{}
		facts.StopObstacles = func(node int32) []health.Obstacle {
			if _, asked := answers[node]; !asked {
				answers[node] = ask(node)
			}
			return answers[node]
		}
	}
	changes, balanced = runPlanners(view, facts)
	if err := checkPlan(view, changes); err != nil {
		invariants.Violated("plan for revision %d: %v", view.Revision, err)
	}
	if facts.index != nil {
		facts.index = nil
		if all, allBalanced := runPlanners(view, facts); allBalanced != balanced || !reflect.DeepEqual(all, changes) {
			invariants.Violated("plan for revision %d: %v for what has changed, but %v for all partitions", view.Revision, changes, all)
		}
	}
	return changes, balanced
}

// checkPlan returns the first invariant that a plan violates. Its cost follows the number of changes,
// not the size of the view.
func checkPlan(view *cluster.View, changes []Change) error {
	k := planCheck{view, map[any]bool{}, map[uint64]bool{}}
	for _, c := range changes {
		if err := k.change(c); err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
	}
	return nil
}

type planCheck struct {
	view    *cluster.View
	written map[any]bool    // by cluster.TopicPartition or cluster.RaftGroupID
	issued  map[uint64]bool // new replica ids
}

func (k planCheck) change(c Change) error {
	switch c.Kind {
	case cluster.Place, cluster.Follow, cluster.Remove:
		return errors.Join(k.write(c.TP, k.view.IsBroken(c.TP)), k.assignment(c))
	case cluster.PlaceShard, cluster.Replace, cluster.RemoveShard:
		return errors.Join(k.write(c.RaftGroup.ID, k.view.IsInvalid(c.RaftGroup.ID)), k.raftGroup(c))
	}
	return nil
}

func (k planCheck) write(key any, invalid bool) error {
	switch {
	case invalid:
		return errors.New("it overwrites an invalid key")
	case k.written[key]:
		return errors.New("the plan changes its key twice")
	}
	k.written[key] = true
	return nil
}

func (k planCheck) assignment(c Change) error {
	old := k.view.Assignments.Get(c.TP)
	_, deleted := k.view.Deleted[old.TopicID]
	switch {
	case c.Revision != old.ModRevision:
		return fmt.Errorf("it is based on revision %d, and the view has %d", c.Revision, old.ModRevision)
	case c.Kind == cluster.Remove && !deleted:
		return errors.New("it has no tombstone")
	case c.Kind == cluster.Follow && (c.Assignment.TopicID != old.TopicID || c.Assignment.Shard < old.Shard):
		return errors.New("it names another topic or an earlier shard")
	case c.Kind == cluster.Place && c.Assignment.Shard == 0:
		return k.replicas(c, cluster.Placement{})
	}
	return nil
}

func (k planCheck) raftGroup(c Change) error {
	next := c.RaftGroup
	old, _ := k.view.RaftGroup(next.ID)
	switch order := next.Compare(old.Epoch, old.Generation); {
	case c.Revision != old.ModRevision:
		return fmt.Errorf("it is based on revision %d, and the view has %d", c.Revision, old.ModRevision)
	case c.Kind == cluster.RemoveShard && !k.view.IsDeleted(next.ID):
		return errors.New("it has no tombstone")
	case c.Kind == cluster.RemoveShard:
		return nil
	case order < 0 || order == 0 && !slices.Equal(next.Replicas, old.Replicas):
		return errors.New("its generation does not rise")
	case next.NextSlot < old.NextSlot:
		return errors.New("it frees used slots")
	case c.Kind == cluster.Replace && !slices.Equal(next.Bootstrap(), old.Bootstrap()):
		return errors.New("it changes the initial replicas")
	}
	return k.replicas(c, old.Placement)
}

// replicas checks that each replica has a node to itself, and is unchanged or has a new, reserved id.
func (k planCheck) replicas(c Change, old cluster.Placement) error {
	all := c.Placement().Replicas
	if len(all) == 0 {
		return errors.New("it has no replicas")
	}
	for i, r := range all {
		switch {
		case hasNode(all[:i], r.Node):
			return fmt.Errorf("node %d has two replicas", r.Node)
		case slices.Contains(old.Replicas, r) || slices.Contains(old.Former, r):
			continue
		case k.issued[r.ID] || r.ID < uint64(max(k.view.ReplicaIDs.Next, 1)):
			return fmt.Errorf("replica id %d is reused", r.ID)
		case c.NewIDs == 0 || c.CounterRevision != k.view.ReplicaIDs.ModRevision:
			return fmt.Errorf("replica id %d is not reserved", r.ID)
		}
		k.issued[r.ID] = true
	}
	return nil
}
