//go:build simulation

package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/torture"
)

const (
	crowdValueBytes = 32 << 10
	// crowdRecordBytes bounds what a record takes on a disk, with its headers and its part of the indexes.
	crowdRecordBytes  = crowdValueBytes + 512
	crowdSegmentBytes = 256 << 10
	recordsAtOnce     = 16
	// A partition without a limit may grow by one part in unlimitedShare.
	unlimitedShare = 5
	// otherBytes bounds what the run's load, the metadata and records in flight add to a disk during a procedure.
	otherBytes = 2 << 20
)

// unmoved is the cluster as it would be if no replica had moved since the disks were filled.
type unmoved struct {
	replicas map[cluster.TopicPartition][]int32
	room     map[int32]int64 // of each node, less the promised writes
}

// roomForRecords returns how many bytes of records certainly fit before a node refuses any.
func roomForRecords(s torture.Space) int64 { return s.Free - s.MinFree - s.LogGrowth - otherBytes }

func (c *crowd) noteUnmoved(ctx context.Context) error {
	c.unmoved = unmoved{replicas: map[cluster.TopicPartition][]int32{}, room: map[int32]int64{}}
	for _, n := range c.Nodes() {
		c.unmoved.room[n.ID()] = roomForRecords(c.crowded.Space(n))
	}
	partitions, err := c.partitions(ctx, "")
	for _, p := range partitions {
		c.unmoved.replicas[p.TP()] = p.Replicas
	}
	clear(c.lowest)
	return err
}

// keepRunning forgets the replicas of all other nodes.
func (u unmoved) keepRunning(nodes []torture.Node) {
	dead := func(id int32) bool {
		return !slices.ContainsFunc(nodes, func(n torture.Node) bool { return n.ID() == id })
	}
	for tp, replicas := range u.replicas {
		u.replicas[tp] = slices.DeleteFunc(replicas, dead)
	}
}

// roomAfter returns each node's room after some records, which is negative if they do not fit.
func (u unmoved) roomAfter(writes []cluster.TopicPartition) map[int32]int64 {
	left := maps.Clone(u.room)
	for _, tp := range writes {
		for _, id := range u.replicas[tp] {
			left[id] -= crowdRecordBytes
		}
	}
	return left
}

// take stores a record on a partition's nodes, if they all have room for it.
func (u unmoved) take(tp cluster.TopicPartition) bool {
	nodes := u.replicas[tp]
	if slices.ContainsFunc(nodes, func(id int32) bool { return u.room[id] < crowdRecordBytes }) {
		return false
	}
	for _, id := range nodes {
		u.room[id] -= crowdRecordBytes
	}
	return true
}

func (c *crowd) createTopics(ctx context.Context) error {
	c.retentionBytes = pick(c.rnd, []int64{1 << 20, 3 << 20})
	c.unlimited = c.newTopic(c.TopicPrefix + "-unlimited")
	c.unlimited.partitions = 4 * len(c.Nodes())
	c.limited = c.newTopic(c.TopicPrefix + "-limited")
	c.limited.partitions = 2 * len(c.Nodes())
	create := func(t *topic, retentionBytes int64) error {
		t.deleting = true
		err := c.command(ctx, "topic create %s -p %d -r 3 -c retention.ms=-1 -c retention.bytes=%d -c segment.bytes=%d -c raftsman.shared=%t",
			t.name, t.partitions, retentionBytes, crowdSegmentBytes, c.rnd.IntN(4) > 0)
		if err != nil {
			return err
		}
		return c.exercise(ctx, t)
	}
	return cmp.Or(create(c.unlimited, -1), create(c.limited, c.retentionBytes))
}

// initialWrites returns a partition for each record. The partitions get unequal sizes, and about 30 MiB for each node.
func (c *crowd) initialWrites() []cluster.TopicPartition {
	between := func(least, limit int64) func(int32) int64 {
		return func(int32) int64 { return least + c.rnd.Int64N(limit-least) }
	}
	unlimited := c.unlimited.writes(between(0, 4<<20))
	limited := c.limited.writes(between(c.retentionBytes/6, c.retentionBytes/2))
	return shuffled(c.rnd, slices.Concat(unlimited, limited))
}

// promisedWrites returns a partition for each record that moves must leave room for, and that would fit without them.
func (c *crowd) promisedWrites() []cluster.TopicPartition {
	c.unmoved.keepRunning(c.Nodes())
	toLimit := func(p int32) int64 { return c.retentionBytes - c.limited.bytes(p) }
	unlimited := c.unlimited.writes(func(p int32) int64 { return c.unlimited.bytes(p) / unlimitedShare })
	left := c.unmoved.roomAfter(slices.Concat(unlimited, c.limited.writes(toLimit)))
	limited := c.limited.writes(func(p int32) int64 {
		replicas := c.unmoved.replicas[cluster.TopicPartition{Topic: c.limited.name, Partition: p}]
		roomy := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return left[id] < 0 })
		if 2*len(roomy) > c.factor {
			return toLimit(p)
		}
		return c.limited.bytes(p) / unlimitedShare // its disks would stop it before its limit does
	})
	var promised []cluster.TopicPartition
	for _, tp := range shuffled(c.rnd, slices.Concat(unlimited, limited)) {
		if c.unmoved.take(tp) {
			promised = append(promised, tp)
		}
	}
	return promised
}

// bytes returns the size of a partition of a crowd's topic.
func (t *topic) bytes(partition int32) int64 { return t.ends()[partition] * crowdRecordBytes }

// writes names each partition as often as a record fits into some bytes.
func (t *topic) writes(bytes func(partition int32) int64) (all []cluster.TopicPartition) {
	for p := range int32(t.partitions) {
		for range bytes(p) / crowdRecordBytes {
			all = append(all, cluster.TopicPartition{Topic: t.name, Partition: p})
		}
	}
	return all
}

// write spreads records over some time, and adds them to the ledger. It fails if one is not acknowledged with patience.
func (c *crowd) write(ctx context.Context, writes []cluster.TopicPartition, over time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := c.producer(ctx, kgo.ProducerBatchMaxBytes(crowdSegmentBytes/2))
	if err != nil {
		return err
	}
	end := time.Now().Add(over)
	for some := range slices.Chunk(writes, recordsAtOnce) {
		if err := pace.Sleep(ctx, over*time.Duration(len(some))/time.Duration(len(writes))); err != nil {
			return err
		}
		timeout := time.AfterFunc(patience, cancel)
		err := c.produce(ctx, client, some)
		timeout.Stop()
		if err != nil {
			return err
		}
		c.measureDisks()
	}
	return pace.Sleep(ctx, time.Until(end))
}

func (c *crowd) produce(ctx context.Context, client *kgo.Client, writes []cluster.TopicPartition) error {
	var records []*kgo.Record
	for _, tp := range writes {
		c.ledger.written++
		value := make([]byte, crowdValueBytes)
		copy(value, fmt.Sprint(c.ledger.topics[tp.Topic].mark, c.ledger.written))
		records = append(records, &kgo.Record{Topic: tp.Topic, Partition: tp.Partition, Value: value})
	}
	for _, result := range client.ProduceSync(ctx, records...) {
		r := result.Record
		if result.Err != nil {
			return fmt.Errorf("%s/%d has not taken a record within %s: %w", r.Topic, r.Partition, patience, result.Err)
		}
		if err := c.ledger.topics[r.Topic].acknowledge(position{r.Partition, r.Offset}, string(r.Value)); err != nil {
			return err
		}
	}
	return nil
}

func (c *crowd) measureDisks() {
	for _, n := range c.Nodes() {
		free := c.crowded.Space(n).Free
		if lowest, known := c.lowest[n.ID()]; !known || free < lowest {
			c.lowest[n.ID()] = free
		}
	}
}

// findFilledDisk returns a violation for a disk that has been full only because of moves. Writes may succeed
// despite that, as long as each partition has a majority elsewhere.
func (c *crowd) findFilledDisk() error {
	for _, n := range c.Nodes() {
		minFree := c.crowded.Space(n).MinFree
		room := c.unmoved.room[n.ID()]
		if room >= 0 && c.lowest[n.ID()] < minFree {
			return violation{movesLeaveRoom, fmt.Errorf("%s was full with %s free, and without moves it would have at least %s",
				n, mebibytes(c.lowest[n.ID()]), mebibytes(minFree+room))}
		}
	}
	return nil
}
