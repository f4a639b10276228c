package controller

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
)

// place assigns the partitions that have no assignment.
func place(w *world) {
	var placed, leaders [][]*node // of the Place changes: their nodes, and the prefix of those that may lead
	first, room := len(w.changes), sync.OnceValue(func() *cluster.Capacity { return w.view.Capacity() })
	shared := newSharing(w)
	for _, name := range w.open {
		topic := w.view.Topics.Get(name)
		if _, broken := w.view.Broken["topics/"+name]; broken {
			continue
		}
		ever, factor := w.view.EverPlaced(name, topic), int(topic.ReplicationFactor)
		whole := cluster.TopicPartition{Topic: name, Partition: -1}
		if ever < topic.Partitions {
			if err := room().Take(int(topic.Partitions-ever), factor); err != nil {
				w.blocked(whole, err.Error())
				continue
			}
		}
		if ever < topic.Partitions {
			w.countLeaders(w.solos[name])
		}
		for _, a := range w.index.topics[name][:topic.Partitions] {
			tp, index := a.tp, a.tp.Partition
			if len(a.Replicas) > 0 {
				if a.TopicID == topic.ID {
					continue
				}
				if _, dead := w.view.Deleted[a.TopicID]; !dead {
					w.blocked(tp, fmt.Sprintf(
						"its assignment belongs to topic id %s, which was never deleted; delete that key if its data is not wanted", a.TopicID))
				}
				break // placed once that is removed; in order: one that was passed over would count as lost
			}
			if w.view.IsBroken(tp) {
				continue
			}
			if at, why := hold(w.view, tp, ever); why != "" {
				if w.blocked(at, why); at.Partition < 0 {
					break
				}
				continue
			}
			if _, wanted := topic.Replicas[index]; wanted {
				if !w.placeWanted(tp, topic) {
					break // in order: one that was passed over would count as lost
				}
				continue
			}
			w.markNeeded(int(topic.Partitions-index), factor)
			if w.sharesGroups(name, topic) {
				if !shared.place(tp, topic) {
					break
				}
				continue
			}
			chosen := w.pick(factor, w.neighbours())
			if chosen == nil {
				w.blocked(whole, tooFewNodes(factor))
				break
			}
			placed, leaders = append(placed, chosen), append(leaders, w.chooseLeader(chosen))
			addLoad(chosen, 1, 0)
			chosen[0].ofTopic++
			w.changes = append(w.changes, Change{
				Kind: cluster.Place, TP: tp, Topic: topic, CounterRevision: w.ids.revision,
				Assignment: cluster.Assignment{TopicID: topic.ID, Placement: cluster.Placement{Epoch: w.view.Meta.Epoch, Generation: 1}},
			})
		}
	}
	levelLeaders(w.takers, leaders, 10*len(w.takers), nil)
	for i := range w.changes[first:] {
		c := &w.changes[first+i]
		if c.Kind != cluster.Place {
			continue
		}
		if len(c.Assignment.Replicas) == 0 {
			w.neighbours().succeed(leaders[0])
			c.Assignment.Replicas = replicasOn(placed[0])
			placed, leaders = placed[1:], leaders[1:]
		}
		for j := range c.Assignment.Replicas { // in order: the counter never goes back
			c.Assignment.Replicas[j].ID = w.ids.take()
		}
		c.NewIDs = len(c.Assignment.Replicas)
	}
	shared.write()
}

// countLeaders sets node.ofTopic from a topic's raft groups.
func (w *world) countLeaders(groups []*raftGroup) {
	for _, n := range w.candidates {
		n.ofTopic = 0
	}
	for _, g := range groups {
		if len(g.nodes) > 0 {
			g.nodes[0].ofTopic++
		}
	}
}

func tooFewNodes(factor int) string {
	return fmt.Sprintf("%d replicas need as many nodes below their --max-replicas, and a majority of them up", factor)
}

// replicasOn returns replicas without ids.
func replicasOn(nodes []*node) (replicas []cluster.Replica) {
	for _, n := range nodes {
		replicas = append(replicas, cluster.Replica{Node: n.id, Incarnation: n.incarnation})
	}
	return replicas
}

// placeWanted places a partition on the nodes that its topic's creator has
// chosen, if they are there.
func (w *world) placeWanted(tp cluster.TopicPartition, topic cluster.Topic) bool {
	var nodes []*node
	for _, id := range topic.Replicas[tp.Partition] {
		if n := w.nodes[id]; n == nil || !n.up {
			w.blocked(tp, fmt.Sprintf("it is assigned to node %d, which is not registered; bring the node back, or delete the topic", id))
			return false
		}
		nodes = append(nodes, w.nodes[id])
	}
	addLoad(nodes, 1, 0)
	a := cluster.Assignment{TopicID: topic.ID, Placement: cluster.Placement{Epoch: w.view.Meta.Epoch, Generation: 1, Replicas: replicasOn(nodes)}}
	w.changes = append(w.changes, Change{
		Kind: cluster.Place, TP: tp, Topic: topic, CounterRevision: w.ids.revision, Assignment: a,
	})
	return true
}

// asWanted says that a partition is on the nodes that its topic's creator has
// chosen: the balancer leaves it there.
func asWanted(want []int32, replicas []cluster.Replica) bool {
	if len(want) == 0 || len(want) != len(replicas) {
		return false
	}
	for _, r := range replicas {
		if !slices.Contains(want, r.Node) {
			return false
		}
	}
	return true
}

// chooseLeader puts the preferred leader first, and returns the prefix of chosen that is in the best state.
func (w *world) chooseLeader(chosen []*node) []*node {
	for chosen[len(chosen)-1].stateRank() > chosen[0].stateRank() {
		chosen = chosen[:len(chosen)-1]
	}
	near := w.neighbours()
	leader := slices.MinFunc(chosen, func(a, b *node) int {
		return cmp.Or(cmp.Compare(a.leads, b.leads), cmp.Compare(a.ofTopic, b.ofTopic), cmp.Compare(near.sum(near.led, a, chosen), near.sum(near.led, b, chosen)))
	})
	at := slices.Index(chosen, leader)
	chosen[0], chosen[at] = leader, chosen[0]
	near.add(chosen)
	return chosen
}

// best is the best place for one more replica of this size, besides the nodes
// that are taken; nil if there is none.
func (w *world) best(taken []*node, here []int, partitions int, f footprint) (best *node) {
	for _, n := range w.takers {
		suits := n.holds(partitions, f) && !slices.Contains(taken, n)
		if suits && (best == nil || before(n, best, here)) {
			best = n
		}
	}
	return best
}

// before says whether a is the better place for a replica: the rack with
// fewer replicas of this partition, then the node that follows fewer open shards, then the rack
// that is emptier for its size, then the node with fewer replicas, with fewer partitions in common with
// this one's other nodes, with fewer bytes.
func before(a, b *node, here []int) bool {
	if !a.takes() && (a.replicas == 0) != (b.replicas == 0) {
		return b.replicas == 0 // an empty node that is out of service may never return
	}
	if x, y := here[a.rack.index], here[b.rack.index]; x != y {
		return x < y
	}
	if a.follows != b.follows {
		return a.follows < b.follows
	}
	if x, y := a.rack.replicas*b.rack.nodes, b.rack.replicas*a.rack.nodes; x != y {
		return x < y
	}
	if a.replicas != b.replicas {
		return a.replicas < b.replicas
	}
	if a.beside != b.beside {
		return a.beside < b.beside
	}
	if a.bytes != b.bytes {
		return a.bytes < b.bytes
	}
	if a.leads != b.leads {
		return a.leads < b.leads
	}
	return a.id < b.id
}
