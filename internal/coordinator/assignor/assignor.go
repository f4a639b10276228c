// Package assignor divides the partitions of a KIP-848 group among its members.
//
// The assignors are pure and deterministic. They know topics and members only by their positions
// in a [Group]. Each partition of a topic with a subscriber goes to exactly one subscriber.
// [Share] is for share groups, in which a partition can have several members.
//
// A thousand members and 10,000 partitions take at most about 50 ms (BenchmarkLargeGroups).
package assignor

import "cmp"

// Partition is a partition of the topic at a position in Group.Topics.
type Partition struct{ Topic, Index int32 }

func (p Partition) compare(q Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.Index, q.Index))
}

// Group is what an assignor works on. It is not changed.
type Group struct {
	// Topics has the number of partitions of each topic.
	Topics []int32
	// Subscriptions are lists of topics, each in ascending order and without repetition.
	// Members with the same topics should share one.
	Subscriptions [][]int32
	Members       []Member
}

// Member is a member of a group.
type Member struct {
	// Subscription is a position in Group.Subscriptions.
	Subscription int
	// Previous is its last assignment. It may have partitions that no longer exist, that the member
	// does not subscribe to, or that another member has too.
	Previous []Partition
}

// Func returns the partitions of each member, ordered by topic and index.
type Func func(Group) [][]Partition

// ByName returns the assignor that Kafka knows by a name, or nil.
func ByName(name string) Func {
	switch name {
	case "uniform":
		return Uniform
	case "range":
		return Range
	}
	return nil
}

// subscribers counts the members that subscribe to each topic.
func (g Group) subscribers() []int32 {
	users := make([]int32, len(g.Subscriptions))
	for _, m := range g.Members {
		users[m.Subscription]++
	}
	counts := make([]int32, len(g.Topics))
	for s, topics := range g.Subscriptions {
		for _, t := range topics {
			counts[t] += users[s]
		}
	}
	return counts
}
