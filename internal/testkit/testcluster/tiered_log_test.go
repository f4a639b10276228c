package testcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// The special timestamps of ListOffsets.
const atLogStart, atMaxTimestamp, atLocalStart, atLastRemote, atNextUpload = -2, -3, -4, -5, -6

// offsetAt returns the result of ListOffsets for partition 0.
func (s *tiered) offsetAt(topic string, timestamp int64) (offset int64) {
	s.t.Helper()
	testwait.For(s.t, "ListOffsets", func() error {
		resp, err := offsetOf(topic, timestamp).RequestWith(s.t.Context(), s.client)
		if err != nil {
			return err
		}
		offset = resp.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return offset
}

func (s *tiered) wantOffsetAt(topic string, timestamp, want int64) {
	s.t.Helper()
	if got := s.offsetAt(topic, timestamp); got != want {
		s.t.Errorf("%s has offset %d for timestamp %d, want %d", topic, got, timestamp, want)
	}
}

// writeAt appends one record to partition 0, as a batch of its own.
func (s *tiered) writeAt(producer *kgo.Client, topic string, at time.Time) int64 {
	s.t.Helper()
	r := &kgo.Record{Topic: topic, Value: valueOf(topic, 0, s.written[topic][0]), Timestamp: at}
	mustSucceed(s.t, producer.ProduceSync(s.t.Context(), r).FirstErr())
	s.written[topic][0]++
	return r.Offset
}

// TestTieredMovingBoundary evicts a log step by step. Each transaction's marker lies several segments
// after its first record.
func TestTieredMovingBoundary(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3, readersByRack)
	s.createTiered("t", 1, "local.retention.bytes=1000000", "segment.bytes=4096")
	s.wantOffsetAt("t", atLastRemote, -1)
	s.wantOffsetAt("t", atNextUpload, 0)
	s.store.Set(faulty.Faults{Ops: faulty.Read, Delay: 5 * time.Millisecond})
	producer := s.Client(kgo.TransactionalID("p"), kgo.TransactionTimeout(5*time.Minute))
	var visible []int64
	at, byTime := time.Now().Add(-time.Hour), map[int64]int64{}
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		mustSucceed(t, producer.BeginTransaction())
		for i := range 16 {
			writer := s.client
			if i%6 == 0 {
				writer = producer
			}
			at = at.Add(time.Second)
			offset := s.writeAt(writer, "t", at)
			if writer != producer || end == kgo.TryCommit {
				visible = append(visible, offset)
			}
			if offset < 16 { // the first marker has a later timestamp than all of these records
				byTime[at.UnixMilli()] = offset
			}
		}
		mustSucceed(t, producer.EndTransaction(t.Context(), end))
	}
	latest := s.writeAt(s.client, "t", time.Now().Add(30*time.Minute))
	visible = append(visible, latest)
	for range 10 {
		visible = append(visible, s.writeAt(s.client, "t", at))
	}
	check := func() {
		for id := range int32(3) {
			var got Committed
			testwait.For(t, "a replica to serve all records", func() (err error) {
				if got, err = ReadCommitted(t.Context(), s.client, id+1, "t", 0); err == nil && got.LastStable <= slices.Max(visible) {
					err = fmt.Errorf("it ends at %d", got.LastStable)
				}
				return err
			})
			if !slices.EqualFunc(got.Records, visible, func(r *kgo.Record, offset int64) bool { return r.Offset == offset }) {
				t.Fatalf("node %d has %d committed records, want those at %v", id+1, len(got.Records), visible)
			}
		}
		for ms, offset := range byTime {
			s.wantOffsetAt("t", ms, offset)
			s.wantOffsetAt("t", ms-1, offset)
		}
		s.wantOffsetAt("t", atMaxTimestamp, latest)
		s.wantOffsetAt("t", time.Now().Add(time.Hour).UnixMilli(), -1)
	}
	for _, keep := range []int{47_000, 37_000, 27_000, 17_000, 1} {
		before := s.offsetAt("t", atLocalStart)
		mustSucceed(t, set(t.Context(), s.admin, "t", "local.retention.bytes", fmt.Sprint(keep)))
		check()
		s.awaitEvicted("t", before+1)
	}
	s.awaitEvicted("t", latest+1)
	check()
	s.wantOffsetAt("t", atLogStart, 0)
	testwait.True(t, "the tiers to meet", func() bool {
		local := s.offsetAt("t", atLocalStart)
		return s.offsetAt("t", atLastRemote) == local-1 && s.offsetAt("t", atNextUpload) == local
	})

	ms := at.Add(-40 * time.Second).UnixMilli()
	s.kafkaCommand("group", "reset", "g", "--topic", "t", "--to", fmt.Sprint("@", ms), "--execute")
	offsets, err := s.admin.FetchOffsets(t.Context(), "g")
	if mustSucceed(t, err); offsets["t"][0].At != 7 {
		t.Errorf("the group was reset to %d, want 7", offsets["t"][0].At)
	}
}

// TestTieredDeletion has one record of about 1,070 bytes in each segment. Record i is 20-i hours old.
func TestTieredDeletion(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 1, "segment.bytes=1024", "local.retention.bytes=4000")
	for i := range 20 {
		s.writeAt(s.client, "t", time.Now().Add(time.Duration(i-20)*time.Hour))
	}
	s.awaitEvicted("t", 16)
	awaitStart := func(topic string, start, segments int) {
		t.Helper()
		testwait.For(t, fmt.Sprint("the log to start at ", start), func() error {
			if got, objects := s.offsetAt(topic, atLogStart), len(s.objects(topic, "")); got != int64(start) || segments >= 0 && objects != 2*segments {
				return fmt.Errorf("it starts at %d, with %d objects", got, objects)
			}
			return nil
		})
		consumer := s.consumerAt(topic, start)
		defer consumer.Close()
		s.wantPolled(topic, start, consumer)
		s.wantOffsetAt(topic, 1, int64(start))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		early := s.consumerAt(topic, start-1)
		defer early.Close()
		if err := early.PollFetches(ctx).Err(); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("a read below offset %d: %v", start, err)
		}
	}
	deleteBelow := func(topic string, offset int64) {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, offset, -1)
		deleted, err := s.admin.DeleteRecords(t.Context(), offsets)
		mustSucceed(t, errors.Join(err, deleted.Error()))
	}
	deleteBelow("t", 3)
	awaitStart("t", 3, 16)
	mustSucceed(t, set(t.Context(), s.admin, "t", "retention.ms", fmt.Sprint((13*time.Hour+30*time.Minute).Milliseconds())))
	awaitStart("t", 7, 12)
	mustSucceed(t, set(t.Context(), s.admin, "t", "retention.bytes", "8000"))
	awaitStart("t", 12, 7)
	deleteBelow("t", 19)
	awaitStart("t", 19, 0)

	s.createTiered("batches", 1)
	s.writeCold("batches", 2)
	s.read("batches") // the cache must not serve deleted records
	deleteBelow("batches", segmentRecords+5)
	awaitStart("batches", segmentRecords+5, -1)
}

func TestTieredSplitAndMerge(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("a", 6)
	s.writeCold("a", 2)
	s.store.Set(faulty.Faults{Delay: 20 * time.Millisecond})
	reader := s.consumerAt("a", 0, kgo.FetchMaxPartitionBytes(1)) // it stays in history until it is polled
	operate := func(id, op string) {
		before := s.assignment("a", 0).Shard
		stop := meanwhile(func() { s.write("a", 1) })
		defer stop()
		s.mustOperate(id, op)
		stop()
		if s.assignment("a", 0).Shard == before {
			t.Fatalf("%s has left the partition in its shard", op)
		}
		s.writeCold("a", 0)
		s.read("a")
	}
	mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true))
	operate("split", fmt.Sprintf(`{"kind":"transfer","topic":"a","partition":0,"node":%d}`, s.assignment("a", 0).Replicas[1].Node))
	operate("merge", fmt.Sprintf(`{"kind":"merge","shards":[%d,%d]}`, s.assignment("a", 0).Shard, s.assignment("a", 1).Shard))
	s.wantPolled("a", 0, reader)
}

func TestTieredMoveCopiesLocalBytes(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 4)
	mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true))
	s.createTiered("a", 1)
	for range 20 {
		s.write("a", 500)
	}
	s.writeCold("a", 0)
	// A new replica gets the last snapshot and the entries since. Evicted files go once a snapshot omits them.
	testwait.True(t, "the evicted segments to be removed", func() bool {
		a := s.assignment("a", 0)
		return !slices.ContainsFunc(a.Replicas, func(r cluster.Replica) bool { return len(s.segments(r.Node, a)) > 2 })
	})
	target, replicas := s.nodeWithout("a"), s.assignment("a", 0).Replicas
	received := func() float64 {
		return s.metric(t, target, "raftsman_catchup_received_bytes_total") + s.metric(t, target, "raftsman_wal_bytes_written_total")
	}
	before := received()
	mustSucceed(t, s.reassign([]int32{target, replicas[0].Node, replicas[1].Node}, 0))
	testwait.True(t, "the move to end", func() bool {
		p := detail(t, s.admin, "a")
		return slices.Contains(p.ISR, target) && len(p.Replicas) == 3
	})
	moved := received() - before
	if t.Logf("the node has received %.0f bytes for a partition of 10 MB", moved); moved <= 0 || moved > 1e6 {
		t.Error("that is not just the local part")
	}
	s.mustOperate("lead", fmt.Sprintf(`{"kind":"transfer","topic":"a","partition":0,"node":%d}`, target))
	s.read("a")
}
