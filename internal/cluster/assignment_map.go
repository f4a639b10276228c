package cluster

import "iter"

// AssignmentMap holds assignments by partition and by shard. It is a value, like TopicMap.
type AssignmentMap struct {
	byPartition *trie[TopicPartition, Assignment]
	byShard     *trie[int32, *trie[TopicPartition, Assignment]]
	replicas    *trie[int32, int]  // by node
	formers     *trie[int32, int]  // by node
	perTopic    *trie[string, int] // assignments by topic id
}

// AssignmentMapOf converts a Go map.
func AssignmentMapOf(assignments map[TopicPartition]Assignment) (m AssignmentMap) {
	type slot = trieSlot[TopicPartition, Assignment]
	all, inShard := make([]slot, 0, len(assignments)), map[int32][]slot{}
	replicas, formers, perTopic := map[int32]int{}, map[int32]int{}, map[string]int{}
	for tp, a := range assignments {
		s := slotOf(tp, a)
		all, inShard[a.Shard] = append(all, s), append(inShard[a.Shard], s)
		perTopic[a.TopicID]++
		for _, r := range a.Replicas {
			replicas[r.Node]++
		}
		for _, r := range a.Former {
			formers[r.Node]++
		}
	}
	for shard, slots := range inShard {
		m.byShard = m.byShard.with(slotOf(shard, trieFrom(slots)))
	}
	m.byPartition, m.replicas, m.formers, m.perTopic = trieFrom(all), trieOfMap(replicas), trieOfMap(formers), trieOfMap(perTopic)
	return m
}

// Len returns the number of assignments.
func (m AssignmentMap) Len() int { return m.byPartition.len() }

// Get returns an assignment, or the zero value.
func (m AssignmentMap) Get(tp TopicPartition) Assignment { return m.byPartition.get(tp) }

// Lookup returns an assignment, and whether it exists.
func (m AssignmentMap) Lookup(tp TopicPartition) (Assignment, bool) { return m.byPartition.lookup(tp) }

// All yields the assignments in no order.
func (m AssignmentMap) All() iter.Seq2[TopicPartition, Assignment] { return m.byPartition.all() }

// InShard yields the assignments that name a shard. 0 stands for partitions with their own raft groups.
func (m AssignmentMap) InShard(shard int32) iter.Seq2[TopicPartition, Assignment] {
	return m.byShard.get(shard).all()
}

// ReplicasOn counts the assigned replicas of partitions on a node.
func (m AssignmentMap) ReplicasOn(node int32) int { return m.replicas.get(node) }

// HasTopic reports whether any assignment has a topic id.
func (m AssignmentMap) HasTopic(id string) bool { return m.perTopic.get(id) > 0 }

// ChangedSince is TopicMap.ChangedSince for assignments.
func (m AssignmentMap) ChangedSince(old AssignmentMap) iter.Seq[TopicPartition] {
	return m.byPartition.changedSince(old.byPartition)
}

// Set adds or replaces an assignment.
func (m *AssignmentMap) Set(tp TopicPartition, a Assignment) {
	m.Delete(tp)
	s := slotOf(tp, a)
	m.byPartition, m.byShard = m.byPartition.with(s), m.byShard.with(slotOf(a.Shard, m.byShard.get(a.Shard).with(s)))
	m.count(a, +1)
}

// Delete removes an assignment if it exists.
func (m *AssignmentMap) Delete(tp TopicPartition) {
	if a, ok := m.Lookup(tp); ok {
		rest := m.byShard.get(a.Shard).without(tp)
		m.byPartition, m.byShard = m.byPartition.without(tp), m.byShard.withIf(rest != nil, a.Shard, rest)
		m.count(a, -1)
	}
}

func (m *AssignmentMap) count(a Assignment, sign int) {
	all := m.perTopic.get(a.TopicID) + sign
	m.perTopic = m.perTopic.withIf(all > 0, a.TopicID, all)
	for _, r := range a.Replicas {
		n := m.replicas.get(r.Node) + sign
		m.replicas = m.replicas.withIf(n > 0, r.Node, n)
	}
	for _, r := range a.Former {
		n := m.formers.get(r.Node) + sign
		m.formers = m.formers.withIf(n > 0, r.Node, n)
	}
}
