package group

import (
	"cmp"
	"maps"
	"slices"
)

// committed is an offset as OffsetFetch sees it.
type committed struct {
	offset    int64
	epoch     int32 // of the leader that gave the last record consumed; -1: not known
	postdated bool  // the client has dated it in the future (OffsetCommit 1)
	origin    origin
	metadata  *string
	at        int64    // when it was committed, ms
	expires   int64    // when the client wanted it to expire (OffsetCommit 2-4), ms; -1: as configured
	topicID   [16]byte // zero: not known
}

// offset is what a group has committed for a partition. While writes about it
// are on their way it may say less than the log will.
type offset struct {
	committed
	known     bool        // there is a committed offset
	pending   int         // commits and tombstones on their way
	sent      *committed  // the last commit on its way; nil when nothing is pending
	undecided []undecided // in the order of the log, one for each producer
	counted   int64       // bytes in the group's footprint
}

// latest is what the log will say in the end, if it takes all commits.
func (o *offset) latest() *committed {
	if o.sent != nil {
		return o.sent
	}
	if n := len(o.undecided); n > 0 && !o.undecided[n-1].superseded {
		return &o.undecided[n-1].committed
	}
	return &o.committed
}

// unused reports whether nothing is or will be known of the offset.
func (o *offset) unused() bool { return !o.known && o.pending == 0 && len(o.undecided) == 0 }

var noMetadata = new(string)

// interned saves the allocation for the metadata that nearly all have.
func interned(metadata string) *string {
	if metadata == "" {
		return noMetadata
	}
	return &metadata
}

// slot is the place for a partition's offset.
func (g *group) slot(topic string, partition int32) *offset {
	partitions := g.offsets[topic]
	if partitions == nil {
		partitions = make(map[int32]*offset)
		g.offsets[topic] = partitions
		g.memory.add(topicSize(topic))
	}
	o := partitions[partition]
	if o == nil {
		o = new(offset)
		partitions[partition] = o
		g.countOffset(o)
	}
	return o
}

// endOffsetWrite notes that a commit or tombstone of the offset has its outcome. It drops an offset of which nothing is left.
func (g *group) endOffsetWrite(topic string, partition int32, o *offset) {
	o.pending--
	if o.pending == 0 {
		o.sent = nil
	}
	g.countOffset(o)
	if o.unused() {
		g.drop(topic, partition)
	}
}

func (g *group) drop(topic string, partition int32) {
	o := g.offsets[topic][partition]
	if o == nil {
		return
	}
	g.memory.add(-o.counted)
	delete(g.offsets[topic], partition)
	if len(g.offsets[topic]) == 0 {
		delete(g.offsets, topic)
		g.memory.add(-topicSize(topic))
	}
}

// topicPartition names a partition.
type topicPartition struct {
	topic     string
	partition int32
}

// offsetTopics returns the sorted topics in which the group has an offset, or will have one.
func (g *group) offsetTopics() []string { return slices.Sorted(maps.Keys(g.offsets)) }

// offsetPartitions returns the sorted partitions in which the group has an offset, or will have one.
func (g *group) offsetPartitions() (all []topicPartition) {
	for _, t := range g.listed(true) {
		for _, partition := range t.Partitions {
			all = append(all, topicPartition{topic: t.Topic, partition: partition})
		}
	}
	return all
}

// maxTombstones bounds the records of one Write of tombstones, which is nobody's
// request and may be about any number of offsets.
const maxTombstones = 1000

// eraseOffsets writes tombstones for a group's offsets in some partitions. They also delete offsets whose commits
// are still being written, because they follow those in the log. done is called once, after all writes, with the
// first error.
func (g *group) eraseOffsets(partitions []topicPartition, done func(err error)) {
	if len(partitions) == 0 {
		done(nil)
		return
	}
	perWrite := min(maxTombstones, 1+maxWrite/(1+len(g.name))) // each tombstone repeats the group's name
	unfinished := (len(partitions) + perWrite - 1) / perWrite
	var firstErr error
	for chunk := range slices.Chunk(partitions, perWrite) {
		g.writeTombstones(chunk, func(err error) {
			firstErr = cmp.Or(firstErr, err)
			unfinished--
			if unfinished == 0 {
				done(firstErr)
			}
		})
	}
}

// writeTombstones deletes offsets with one write, and calls done with its outcome.
func (g *group) writeTombstones(partitions []topicPartition, done func(err error)) {
	var recs records
	offsets := make([]*offset, len(partitions))
	for i, p := range partitions {
		recs.tombstone(g.name, p.topic, p.partition)
		offsets[i] = g.slot(p.topic, p.partition)
		offsets[i].pending++
	}
	g.write(recs.done(), func(err error) {
		for i, p := range partitions {
			if err == nil {
				offsets[i].known = false
				offsets[i].undecided = nil
			}
			g.endOffsetWrite(p.topic, p.partition, offsets[i])
		}
		done(err)
	})
}
