package group

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/coordinator/assignor"
)

// retarget computes the members' targets in a new epoch, if the group's review calls for that.
func (m *Machine) retarget(g *group) {
	c := g.consumers
	review := c.review
	c.review, c.assignor = never, c.electAssignor(m.cfg.Consumer.Assignors)
	topics := c.topicsIn(m.topics)
	if inputs := hashInputs(topics, c.assignor); inputs != c.inputs {
		c.inputs, review = inputs, always
	}
	if review < ifTargetsChange {
		return
	}
	members := c.sorted()
	for i, list := range assignor.ByName(c.assignor)(assignorInput(topics, members)) {
		x, target := members[i], make(partitionSet, len(list))
		for j, p := range list {
			target[j] = partitionID{topics[p.Topic].ID, p.Index}
		}
		if slices.Equal(target, x.target) {
			continue
		}
		x.target, review = target, always
		c.changed(x, targetRecord)
		if x.epoch == epochStaticLeave { // it uses nothing, so nobody has to wait for it
			kept, _ := x.assigned.split(target.has)
			c.hold(x, kept, nil)
		}
	}
	if review == always {
		g.generation = g.generation%math.MaxInt32 + 1
		g.changed, c.unsaved.epoch = m.now.UnixMilli(), true
		m.stats.Rebalances++
		m.enterConsumerState(g, reconciling)
	}
}

// electAssignor returns the one that most members ask for; of equals, the first that is offered.
func (c *consumerGroup) electAssignor(offered []string) string {
	votes := make([]int, len(offered))
	for _, x := range c.members {
		if i := slices.Index(offered, x.assignor); i >= 0 {
			votes[i]++
		}
	}
	return offered[slices.Index(votes, slices.Max(votes))]
}

// topicsIn returns the topics that members subscribe to, ordered by id as a partitionSet is.
func (c *consumerGroup) topicsIn(all *Topics) []*Topic {
	var topics []*Topic
	seen := make(map[string]bool)
	for _, s := range c.subscriptions {
		for _, name := range s.topics() {
			if seen[name] {
				continue
			}
			seen[name] = true
			if t := all.byName[name]; t != nil {
				topics = append(topics, t)
			}
		}
	}
	slices.SortFunc(topics, func(a, b *Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return topics
}

func hashInputs(topics []*Topic, assignor string) int64 {
	b := []byte(assignor)
	for _, t := range topics {
		b = binary.BigEndian.AppendUint32(append(b, t.ID[:]...), uint32(t.Partitions))
	}
	h := fnv.New64a()
	h.Write(b)
	return int64(h.Sum64())
}

func assignorInput(topics []*Topic, members []*consumer) (in assignor.Group) {
	byName, byID := make(map[string]int32, len(topics)), make(map[[16]byte]int32, len(topics))
	for i, t := range topics {
		byName[t.Name], byID[t.ID] = int32(i), int32(i)
		in.Topics = append(in.Topics, t.Partitions)
	}
	positions := make(map[*subscription]int)
	for _, x := range members {
		at, known := positions[x.subscription]
		if !known {
			var list []int32
			for _, name := range x.subscription.topics() {
				if t, exists := byName[name]; exists {
					list = append(list, t)
				}
			}
			slices.Sort(list)
			at, in.Subscriptions = len(in.Subscriptions), append(in.Subscriptions, slices.Compact(list))
			positions[x.subscription] = at
		}
		previous := make([]assignor.Partition, 0, len(x.target))
		for _, p := range x.target {
			if t, exists := byID[p.topic]; exists {
				previous = append(previous, assignor.Partition{Topic: t, Index: p.index})
			}
		}
		in.Members = append(in.Members, assignor.Member{Subscription: at, Previous: previous})
	}
	return in
}
