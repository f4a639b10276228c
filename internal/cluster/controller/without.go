package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Without says why the cluster can't do without what a node has on its disk, or
// nothing: each partition with a replica there has a leader elsewhere, and of its
// voters a majority that is live and in sync on other nodes. from are the nodes that
// this relies on.
func Without(view *cluster.View, id int32) (from []int32, err error) {
	if view.Frozen != "" {
		return nil, errors.New("metadata changes are frozen: " + view.Frozen)
	}
	others := *view // what this node said in its former life does not count
	others.Nodes = maps.Clone(view.Nodes)
	delete(others.Nodes, id)
	w := newWorld(&others, Facts{})
	on := func(r cluster.Replica) bool { return r.Node == id }
	for i := range w.parts {
		p := &w.parts[i]
		if _, dead := view.Deleted[p.a.TopicID]; dead || p.member() && w.shardOf(p) != nil || !slices.ContainsFunc(p.a.Replicas, on) && !slices.ContainsFunc(p.a.Former, on) {
			continue
		}
		switch {
		case view.IsBroken(p.tp):
			return nil, fmt.Errorf("%s: its keys in etcd are invalid", p.tp)
		case p.leader == nil:
			return nil, fmt.Errorf("%s has no leader on another node", p.tp)
		case !p.seen:
			return nil, fmt.Errorf("%s: its leader has not acted on its assignment yet", p.tp)
		}
		// Between two sets of members either may have to decide.
		for _, voters := range [][]cluster.Replica{p.a.Replicas, p.voters()} {
			if n := w.fits(p, voters); 2*n <= len(voters) {
				return nil, fmt.Errorf("only %d of the %d replicas of %s are live and in sync on other nodes, %d are needed", n, len(voters), p.tp, len(voters)/2+1)
			}
			for _, r := range voters {
				if w.fit(p, r) && !slices.Contains(from, r.Node) {
					from = append(from, r.Node)
				}
			}
		}
	}
	slices.Sort(from)
	return from, nil
}
