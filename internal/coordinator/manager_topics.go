package coordinator

import (
	"maps"

	"github.com/google/uuid"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator/group"
)

// shareTopics tells the coordinators of changes to what KIP-848 groups are assigned from: the
// topics, and the ACLs that filter regular expressions. last may be nil.
func (g *Manager) shareTopics(last, v *cluster.View) {
	same := func(a, b cluster.Topic) bool { return a.ID == b.ID && a.Partitions == b.Partitions }
	if last == v || last != nil && last.Policy() == v.Policy() && maps.EqualFunc(last.Topics, v.Topics, same) {
		return
	}
	list := make([]group.Topic, 0, len(v.Topics))
	for name, t := range v.Topics {
		if id, err := uuid.Parse(t.ID); err == nil {
			list = append(list, group.Topic{Name: name, ID: id, Partitions: t.Partitions})
		}
	}
	g.topics.Store(group.NewTopics(list))
	for _, c := range g.All() {
		c.poke()
	}
}
