package peers

import (
	"maps"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A topicIndex lets the work on one topic skip the partitions of all others.
type topicIndex struct {
	indexes []int32         // of its subjects in Leaders.known, which has all that this node leads
	version uint64          // Leaders.version at its last change
	led     map[int32]int32 // how many of them each node leads
}

func (l *Leaders) topicLocked(id string) *topicIndex {
	if l.topics[id] == nil {
		l.topics[id] = &topicIndex{led: map[int32]int32{}}
	}
	return l.topics[id]
}

// touchLocked notes a change of this node's leadership of a subject.
func (l *Leaders) touchLocked(s subject) {
	l.version++
	l.topicLocked(s.TopicID).version = l.version
}

// LedVersion returns a number that changes whenever the result of LedOf does. It is 0 if that has always been empty.
func (l *Leaders) LedVersion(topicID string) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.topics[topicID]; t != nil {
		return t.version
	}
	return 0
}

// CountLed returns how many of a topic's partitions have a known leader that counts.
func (l *Leaders) CountLed(topicID string, counts func(node int32) bool) (n int32) {
	var led map[int32]int32
	l.mu.Lock()
	if t := l.topics[topicID]; t != nil {
		led = maps.Clone(t.led)
	}
	l.mu.Unlock()
	for node, partitions := range led {
		if node != 0 && counts(node) {
			n += partitions
		}
	}
	return n
}

// LedOf returns a topic's partitions that this node leads, by index.
func (l *Leaders) LedOf(topicID string) map[int32]Leader {
	l.mu.Lock()
	defer l.mu.Unlock()
	led := make(map[int32]Leader)
	if t := l.topics[topicID]; t != nil {
		for _, index := range t.indexes {
			if k, leads := l.partitions[subject{topicID, index}]; leads {
				led[index] = k
			}
		}
	}
	return led
}

// Forget drops the leaders of deleted topics and shards. exists is a result of Survivors.
func (l *Leaders) Forget(exists func(PartitionID) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, t := range l.topics {
		if exists(PartitionID{TopicID: id}) {
			continue
		}
		for _, index := range t.indexes {
			s := subject{id, index}
			l.dropLocked(s)
			delete(l.partitions, s)
			delete(l.shards, s)
		}
		delete(l.topics, id)
	}
}

// Survivors says of a partition whether its topic was not deleted between two views. last may be nil.
func Survivors(last, v *cluster.View) func(PartitionID) bool {
	gone := make(map[string]bool)
	for id := range v.Deleted {
		gone[id] = true
	}
	if last != nil {
		for _, t := range last.Topics.All() {
			gone[t.ID] = true
		}
	}
	for _, t := range v.Topics.All() {
		delete(gone, t.ID)
	}
	return func(id PartitionID) bool { return !gone[id.TopicID] }
}
