package cluster

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// Level is what every node of the cluster must know, see package level.
type Level struct {
	Level   int    `json:"level"`
	Version string `json:"version,omitempty"` // of the program that has raised it

	ModRevision int64 `json:"-"` // 0: the key does not exist
}

// after refuses what would let an older program in again. A level that this program
// does not know was never used here, and may have been a slip of somebody's hand.
func (l *Level) after(was Level) error {
	if l.Level < 0 || l.Level < min(was.Level, featurelevel.Known) {
		return fmt.Errorf("level %d, and it was %d: a cluster's level never falls", l.Level, was.Level)
	}
	return nil
}

// Levels says what the cluster can be raised to. Nodes that hold replicas count while
// they are away, unless force is set.
func (v *View) Levels(force bool) featurelevel.Report {
	nodes := map[int32]featurelevel.Node{}
	for node := range v.Assignments.replicas.all() {
		nodes[node] = featurelevel.Node{Node: node, Away: true}
	}
	for _, a := range v.Shards {
		for _, r := range a.Replicas {
			nodes[r.Node] = featurelevel.Node{Node: r.Node, Away: true}
		}
	}
	for id, n := range v.Nodes {
		nodes[id] = featurelevel.Node{Node: id, Version: n.Version, Level: n.Level}
	}
	list := make([]featurelevel.Node, 0, len(nodes))
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		list = append(list, nodes[id])
	}
	r := featurelevel.Judge(v.Level.Level, list, force)
	r.TieredTopics = v.dormantTiered()
	return r
}
