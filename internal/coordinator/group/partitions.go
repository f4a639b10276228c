package group

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
)

// partitionID names a partition in a KIP-848 group. A topic that is created again has other ones.
type partitionID struct {
	topic [16]byte
	index int32
}

func (p partitionID) compare(q partitionID) int {
	return cmp.Or(bytes.Compare(p.topic[:], q.topic[:]), cmp.Compare(p.index, q.index))
}

// partitionSet is sorted, has no repetition, and is never changed.
type partitionSet []partitionID

// setOf takes over a list.
func setOf(list []partitionID) partitionSet {
	slices.SortFunc(list, partitionID.compare)
	return slices.Compact(list)
}

func (s partitionSet) has(p partitionID) bool {
	_, found := slices.BinarySearchFunc(s, p, partitionID.compare)
	return found
}

// split returns the partitions that pass a test, and the others.
func (s partitionSet) split(test func(partitionID) bool) (passed, others partitionSet) {
	for _, p := range s {
		if test(p) {
			passed = append(passed, p)
		} else {
			others = append(others, p)
		}
	}
	return passed, others
}

func (s partitionSet) union(t partitionSet) partitionSet { return setOf(slices.Concat(s, t)) }

// byTopic yields each topic with its partitions.
func (s partitionSet) byTopic() iter.Seq2[[16]byte, []int32] {
	return func(yield func([16]byte, []int32) bool) {
		for rest := s; len(rest) > 0; {
			topic := rest[0].topic
			var indexes []int32
			for ; len(rest) > 0 && rest[0].topic == topic; rest = rest[1:] {
				indexes = append(indexes, rest[0].index)
			}
			if !yield(topic, indexes) {
				return
			}
		}
	}
}
