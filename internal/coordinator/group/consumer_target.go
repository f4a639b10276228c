package group

import (
	"bytes"
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/raftsman/raftsman/internal/coordinator/assignor"
)

// retarget carries out the group's review. It runs the assignor if that is called for, and starts a
// new epoch if the review demands one, or if the inputs or the targets have changed.
func (g *consumerGroup) retarget() {
	review := g.review
	g.review = never
	g.assignor = g.electAssignor()
	topics := g.subscribedTopics()
	if inputs := hashInputs(topics, g.assignor); inputs != g.inputs {
		g.inputs = inputs
		review = always
	}
	if review < ifTargetsChange {
		return
	}
	targetsChanged := g.assignTargets(topics)
	if targetsChanged || review == always {
		g.nextGeneration()
		g.unsaved.epoch = true
		g.m.stats.Rebalances++
		g.enterTimed(reconciling)
	}
}

// assignTargets gives each member its target from the assignor, and reports whether one has changed.
func (g *consumerGroup) assignTargets(topics []*Topic) (changed bool) {
	members := g.sorted()
	assign := assignor.ByName(g.assignor)
	for i, partitions := range assign(assignorInput(topics, members)) {
		target := make(partitionSet, len(partitions))
		for j, p := range partitions {
			target[j] = partitionID{topic: topics[p.Topic].ID, index: p.Index}
		}
		x := members[i]
		if slices.Equal(target, x.target) {
			continue
		}
		changed = true
		x.target = target
		g.markUnsaved(x, targetRecord)
		if x.epoch == epochStaticLeave { // it uses nothing, so nobody has to wait for it
			kept, _ := x.assigned.split(target.has)
			g.setPartitions(x, kept, nil)
		}
	}
	return changed
}

// electAssignor returns the assignor that most members request. In a tie, the configuration's order decides.
func (g *consumerGroup) electAssignor() string {
	offered := g.m.cfg.Consumer.Assignors
	votes := make([]int, len(offered))
	for _, x := range g.members {
		if i := slices.Index(offered, x.assignor); i >= 0 {
			votes[i]++
		}
	}
	return offered[slices.Index(votes, slices.Max(votes))]
}

// subscribedTopics returns the existing topics that members subscribe to, ordered by id as a partitionSet is.
func (g *consumerGroup) subscribedTopics() []*Topic {
	var topics []*Topic
	seen := make(map[string]bool)
	for _, s := range g.subscriptions {
		for _, name := range s.topics() {
			if seen[name] {
				continue
			}
			seen[name] = true
			if t := g.m.topics.byName[name]; t != nil {
				topics = append(topics, t)
			}
		}
	}
	slices.SortFunc(topics, func(a, b *Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	return topics
}

// hashInputs hashes the assignor's name with each topic's id and number of partitions. The result is stored.
func hashInputs(topics []*Topic, assignor string) int64 {
	b := []byte(assignor)
	for _, t := range topics {
		b = append(b, t.ID[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(t.Partitions))
	}
	h := fnv.New64a()
	h.Write(b)
	return int64(h.Sum64())
}

// assignorInput describes the members to an assignor, which knows a topic by its index in topics.
func assignorInput(topics []*Topic, members []*consumer) (in assignor.Group) {
	indexByName := make(map[string]int32, len(topics))
	indexByID := make(map[[16]byte]int32, len(topics))
	for i, t := range topics {
		indexByName[t.Name] = int32(i)
		indexByID[t.ID] = int32(i)
		in.Topics = append(in.Topics, t.Partitions)
	}
	subscriptionIndexes := make(map[*subscription]int)
	for _, x := range members {
		if _, known := subscriptionIndexes[x.subscription]; !known {
			subscriptionIndexes[x.subscription] = len(in.Subscriptions)
			in.Subscriptions = append(in.Subscriptions, topicIndexes(x.subscription, indexByName))
		}
		previous := make([]assignor.Partition, 0, len(x.target))
		for _, p := range x.target {
			if topic, exists := indexByID[p.topic]; exists {
				previous = append(previous, assignor.Partition{Topic: topic, Index: p.index})
			}
		}
		in.Members = append(in.Members, assignor.Member{Subscription: subscriptionIndexes[x.subscription], Previous: previous})
	}
	return in
}

// topicIndexes returns the sorted, distinct indexes of a subscription's existing topics.
func topicIndexes(s *subscription, indexByName map[string]int32) (indexes []int32) {
	for _, name := range s.topics() {
		if index, exists := indexByName[name]; exists {
			indexes = append(indexes, index)
		}
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}
