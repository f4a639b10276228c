package copier

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// formerPrimary returns a log from offset 2 to 10, and the origin of its complete copy. Epoch 3 begins at 5.
func formerPrimary() (reversal, partition.Origin) {
	var b record.Builder
	b.Add(1, nil, []byte("last"))
	last := b.Batch()
	last.SetBaseOffset(9)
	last.SetLeaderEpoch(3)
	r := reversal{topicID: "a", offsets: partition.Offsets{Start: 2, LastStable: 10, HighWatermark: 10}}
	r.batchAt = func(int64) (record.Batch, error) { return last, nil }
	r.epochEnd = func(epoch int32) (int32, int64, error) {
		if epoch < 3 {
			return epoch, 5, nil
		}
		return 3, 10, nil
	}
	return r, partition.Origin{TopicID: "a", End: 10, Stable: 10, Last: partition.MirroredBatchOf(last), Epoch: 3, Time: 77}
}

func TestReversalIsJudgedByTheOrigin(t *testing.T) {
	const follows, start = -1, 2
	var r reversal
	var o partition.Origin
	f := func(want int64, change func()) {
		t.Helper()
		r, o = formerPrimary()
		change()
		encoded, _ := json.Marshal(o)
		step, err := r.judge(encoded)
		if err != nil || step.Verified != (want == follows) || step.Verified && step.CaughtUp != 77 || !step.Verified && *step.DivergedAt != want {
			t.Errorf("got %+v, %v, want %d", step, err, want)
		}
	}
	evicted := func(int64) (record.Batch, error) { return nil, nil }
	f(follows, func() {})
	f(follows, func() { r.batchAt = evicted })
	f(follows, func() { r.compacted, o.Last.CRC = true, 1 })
	f(follows, func() { o.Last, o.Epoch = partition.MirroredBatch{}, 4 })
	f(10, func() { r.offsets.LastStable, r.offsets.HighWatermark = 12, 12 })
	f(7, func() { o.Stable = 7 })
	f(8, func() { r.offsets.LastStable = 8 })
	f(start, func() { o.Stable = 0 })
	f(start, func() { o = partition.Origin{} })
	f(start, func() { o = partition.Origin{TopicID: "a"} })
	f(start, func() { o.TopicID = "other" })
	f(start, func() { o.Halted = true })
	f(start, func() { o.End = 11 })
	f(start, func() { o.Last.CRC++ })
	f(start, func() { r.batchAt, o.Last.Epoch = evicted, 2 })
	f(start, func() { r.batchAt, o.Last.Epoch = evicted, 4 })
	f(start, func() { o.Last, o.Epoch = partition.MirroredBatch{}, 2 })

	// Neither a missing origin nor a failed read is evidence.
	r, o = formerPrimary()
	r.batchAt = func(int64) (record.Batch, error) { return nil, partition.ErrStorage }
	encoded, _ := json.Marshal(o)
	for want, origin := range map[error][]byte{errNotPromoted: nil, partition.ErrStorage: encoded} {
		if _, err := r.judge(origin); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func FuzzOrigin(f *testing.F) {
	r, o := formerPrimary()
	encoded, _ := json.Marshal(o)
	f.Add(encoded)
	f.Add([]byte(`{"topic_id":"a","end":-1,"stable":99}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if step, err := r.judge(b); err == nil && !step.Verified && (step.Halt == "" || *step.DivergedAt < r.offsets.Start || *step.DivergedAt > r.offsets.HighWatermark) {
			t.Errorf("got %+v", step)
		}
	})
}

// The records of that fetch are dropped, and fetched again after the verdict.
func TestOriginCheckFetchesOneBatchAtMost(t *testing.T) {
	for reversed, want := range map[bool]int32{true: 1, false: maxFetchBytes} {
		f := feed{stage: comparing, reversed: reversed, next: 10}
		if offset, size := f.wants(maxFetchBytes); offset != 10 || size != want {
			t.Errorf("reversed %t: wants %d bytes at offset %d, want %d at 10", reversed, size, offset, want)
		}
	}
}
