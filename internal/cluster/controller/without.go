package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Without checks that the cluster does not need a node's disk: each raft group with a replica there
// has its leader and an in-sync majority on other nodes. It returns the nodes that this relies on.
func Without(view *cluster.View, id int32) (from []int32, err error) {
	if view.Frozen != "" {
		return nil, errors.New("metadata changes are frozen: " + view.Frozen)
	}
	others := *view // what this node said in its former life does not count
	others.Nodes = maps.Clone(view.Nodes)
	delete(others.Nodes, id)
	w := newWorld(&others, Facts{})
	uses := func(p cluster.Placement) bool { return hasNode(p.Replicas, id) || hasNode(p.Former, id) }
	for _, p := range w.partitions {
		if p.group == nil && !w.isDeleted(p) && uses(p.Placement) {
			return nil, fmt.Errorf("%s: the key of its shard is missing", p.tp)
		}
	}
	for _, g := range w.groups {
		if view.IsDeleted(g.ID) || !uses(g.Placement) {
			continue
		}
		switch {
		case view.IsInvalid(g.ID):
			return nil, fmt.Errorf("%s: its keys in etcd are invalid", g.ID)
		case g.leader == nil:
			return nil, fmt.Errorf("%s has no leader on another node", g.ID)
		case !g.seen:
			return nil, fmt.Errorf("%s: its leader has not acted on its assignment yet", g.ID)
		}
		// Between two sets of members either may have to decide.
		for _, voters := range [][]cluster.Replica{g.Replicas, g.voters()} {
			if n := w.fits(g, voters); 2*n <= len(voters) {
				return nil, fmt.Errorf("only %d of the %d replicas of %s are live and in sync on other nodes, %d are needed", n, len(voters), g.ID, len(voters)/2+1)
			}
			for _, r := range voters {
				if w.fit(g, r) && !slices.Contains(from, r.Node) {
					from = append(from, r.Node)
				}
			}
		}
	}
	slices.Sort(from)
	return from, nil
}
