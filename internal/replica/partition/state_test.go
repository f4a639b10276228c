package partition

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func TestCommandRoundTrip(t *testing.T) {
	for k := kindBatches; int(k) < len(kinds); k++ {
		want := command{kind: k, time: 1700000000000}
		for i := range kinds[k].args {
			want.arg[i] = int64(i) - 5
		}
		got, err := decodeCommand(want.encode())
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("kind %d: got %+v, %v", k, got, err)
		}
	}
}

func TestEpochs(t *testing.T) {
	var e epochs
	e = e.begin(1, 0).begin(3, 10).begin(4, 10).begin(7, 25) // 3 wrote nothing
	for _, c := range []struct {
		ask, epoch int32
		end        int64
	}{
		{0, 0, 10}, {1, 1, 10}, {2, 1, 10}, {3, 1, 10}, {4, 4, 25}, {6, 4, 25}, {7, 7, 40}, {8, -1, -1},
	} {
		epoch, end := e.end(c.ask, 7, 40)
		if epoch != c.epoch || end != c.end {
			t.Errorf("end of %d: got %d, %d, want %d, %d", c.ask, epoch, end, c.epoch, c.end)
		}
	}
	if epoch, end := (epochs{{0, 0}, {2, 5}}).end(0, 2, 9); epoch != 0 || end != 5 { // a corrupt manifest may have epoch 0
		t.Errorf("end of a real 0: %d, %d", epoch, end)
	}
	for offset, want := range map[int64]int32{0: 1, 9: 1, 10: 4, 24: 4, 25: 7, 99: 7} {
		if got := e.at(offset); got != want {
			t.Errorf("epoch at %d: got %d, want %d", offset, got, want)
		}
	}
	if got := e.trim(12); len(got) != 2 || got[0].Epoch != 4 {
		t.Errorf("after trimming below 12: %v", got)
	} else if epoch, end := got.end(0, 7, 40); epoch != 0 || end != 10 {
		t.Errorf("end of 0 after trimming below 12: %d, %d", epoch, end)
	}
}

// TestEpochBeginsBehindTheLast: clients use an epoch's end offset to detect truncation.
func TestEpochBeginsBehindTheLast(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	applyTo(t, command{kind: kindEpochStart, arg: [2]int64{400}}, nil, p)
	applyTo(t, command{kind: kindBatches}, batchOf(t, 10), p)
	solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 2, Extensions: command{kind: kindEpochStart, arg: [2]int64{400}}.encode()}})
	if epoch, end := p.state.epochs.end(1, 2, 10); epoch != 1 || end != 10 {
		t.Errorf("epoch %d ends at %d, want 1 and 10", epoch, end)
	}
}

func TestSegmentBytes(t *testing.T) {
	for _, c := range []struct {
		want     int64
		segments int
		size     int64
	}{
		{14, 0, 14}, {14, 255, 14}, {14, 256, 1 << 10}, {14, 287, 1 << 10}, {14, 288, 2 << 10}, {14, 576, 1 << 20}, {14, 1 << 30, 1 << 20},
		{1500, 256, 1500}, {1500, 288, 2 << 10}, {1 << 20, 1 << 30, 1 << 20}, {2 << 30, 1 << 30, 2 << 30},
	} {
		if got := segmentBytes(c.want, c.segments); got != c.size {
			t.Errorf("%d wanted with %d segments: %d", c.want, c.segments, got)
		}
	}
}

// TestImpossibleSegmentBytes: after an invalid segment size, all replicas roll at the same batches,
// whatever their nodes' configuration.
func TestImpossibleSegmentBytes(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{IdleAfter: time.Hour})
	defer w.Close()
	for _, k := range []kind{kindEpochStart, kindSegmentBytes} {
		for _, size := range []int64{0, -1, 2<<30 + 1} {
			p := openMachine(t, w)
			p.state.segmentBytes = 100 // this node's configuration
			applyTo(t, command{kind: k, arg: [2]int64{size}}, nil, p)
			if p.state.segmentBytes != defaultSegment {
				t.Errorf("kind %d, %d: %d", k, size, p.state.segmentBytes)
			}
		}
	}
}

func TestRetain(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	seg := func(base, bytes, ts int64) seglog.SegmentInfo {
		return seglog.SegmentInfo{Base: base, Bytes: bytes, MaxTimestamp: ts}
	}
	three := []seglog.SegmentInfo{seg(0, 100, 100_000), seg(10, 100, 500_000), seg(20, 50, 900_000)}
	for name, c := range map[string]struct {
		s     Settings
		start int64
	}{
		"no limits":               {Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: -1}, 0},
		"one is too old":          {Settings{CleanupDelete: true, RetentionTime: 600 * time.Second, RetentionBytes: -1}, 10},
		"all but the active":      {Settings{CleanupDelete: true, RetentionTime: 200 * time.Second, RetentionBytes: -1}, 20},
		"all, the active as well": {Settings{CleanupDelete: true, RetentionTime: 50 * time.Second, RetentionBytes: -1}, 25},
		"too many bytes":          {Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: 150}, 10},
		"just enough bytes":       {Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: 151}, 0},
		"never by cleanup.policy": {Settings{CleanupCompact: true, RetentionTime: 1, RetentionBytes: 1}, 0},
		"the active stays":        {Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: 0}, 20},
	} {
		start := retain(seglog.State{Next: 25, Segments: three}, c.s, now, false)
		if start != c.start {
			t.Errorf("%s: got start %d, want %d", name, start, c.start)
		}
		start = retain(seglog.State{Next: 25, Segments: three}, c.s, now, true)
		if want := min(c.start, 20); start != want {
			t.Errorf("%s, the active segment is new: got start %d, want %d", name, start, want)
		}
	}
}

// TestRetainWithoutTimestamps: records that came without timestamps stay for retention.ms
// after they were written.
func TestRetainWithoutTimestamps(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{IdleAfter: time.Hour})
	defer w.Close()
	p := openMachine(t, w)
	p.SetSettings(Settings{CleanupDelete: true, RetentionTime: 7 * 24 * time.Hour, RetentionBytes: -1})
	written := time.Now()
	applyTo(t, command{kind: kindBatches, time: written.UnixMilli()}, timed(-1, -1, -1), p)
	for _, c := range []struct {
		days    int
		durable bool // if false, the records are still in memory and count as new
		due     int
	}{{6, false, 0}, {8, false, 0}, {6, true, 0}, {8, true, 1}} {
		if c.durable {
			persist(t, p)
		}
		p.cfg.Now = func() time.Time { return written.AddDate(0, 0, c.days) }
		if due := p.group.maintainer.plan(p); len(due) != c.due {
			t.Errorf("after %d days, durable %t: %d entries are due, want %d", c.days, c.durable, len(due), c.due)
		}
	}
}

// TestRetentionAndCompaction: retention waits for a pending compaction, so that replicas build the same
// segments, unless the compaction fails or is overdue.
func TestRetentionAndCompaction(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	p.SetSettings(Settings{CleanupDelete: true, RetentionBytes: -1})
	applyTo(t, command{kind: kindBatches}, timed(0, 0, 0), p)
	applyTo(t, command{kind: kindCompact, time: 1000, arg: [2]int64{1, 500}}, nil, p)
	if c := p.state.compactions.list[0]; c.Horizon != 1500 {
		t.Errorf("tombstones may go at %d, want delete.retention.ms after 1000", c.Horizon)
	}
	for _, c := range []struct {
		after time.Duration
		stuck bool
		want  int
	}{{0, false, 0}, {0, true, 1}, {4 * time.Minute, false, 0}, {5 * time.Minute, false, 1}} {
		p.compactor.stuck.Store(c.stuck)
		p.cfg.Now = func() time.Time { return time.UnixMilli(1000).Add(c.after) }
		if due := p.group.maintainer.plan(p); len(due) != c.want {
			t.Errorf("%v after the compaction was decided, it fails %t: %d entries are due, want %d", c.after, c.stuck, len(due), c.want)
		}
	}
}

// TestManyProducers: a partition remembers the latest maxProducers producers, until they expire.
func TestManyProducers(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	p.SetSettings(Settings{ProducerExpiry: producerExpiry})
	for id := range int64(maxProducers + 10) {
		p.state.producers.Store(producers.Batch{ID: id}, 0, id)
	}
	for _, c := range []struct {
		after time.Duration
		left  int
	}{{5 * time.Minute, maxProducers}, {12 * time.Hour, maxProducers}, {30 * 24 * time.Hour, 0}} {
		p.cfg.Now = func() time.Time { return time.UnixMilli(0).Add(c.after) }
		for _, entry := range p.group.maintainer.plan(p) {
			solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Extensions: entry}})
		}
		have, expired := p.state.producers.Snapshot(), p.state.producers.Expired()
		if len(have) != c.left || c.left > 0 && have[0].ID != 10 || expired != int64(maxProducers+9-c.left) {
			t.Errorf("after %v %d producers are left, up to %d were forgotten", c.after, len(have), expired)
		}
	}
	const most = math.MaxInt64
	large := producers.Producer{ID: most, Epoch: math.MaxInt16, Time: most, Batches: slices.Repeat([][3]int64{{math.MaxInt32, math.MaxInt32, most}}, producers.KeptBatches)}
	if b, err := json.Marshal(large); err != nil || len(b)*maxProducers > maxManifest/2 {
		t.Errorf("a producer may have %d bytes, %v", len(b), err)
	}
}

func TestRestoreRefusesOtherWrites(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	applyTo(t, command{kind: kindRefillBegin, arg: [2]int64{7}}, nil, p)
	for _, k := range []kind{kindBatches, kindTermBatches, kindOrderedBatches, kindResumedBatches, kindLogStart, kindCompact, kindGracedCompact} {
		out := solo(p).apply(&raft.Log{Term: 1, Data: fromProducer(t, 1, 0), Extensions: command{kind: k, arg: [2]int64{1}}.encode()})
		if !errors.Is(out.err, ErrRefilling) || p.next != 0 {
			t.Fatalf("%s: error %v, next offset %d", kinds[k].name, out.err, p.next)
		}
	}
}

// An older node stops at a kind that it does not know.
func TestCompactionKindFollowsFeatureLevel(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	p.SetSettings(Settings{CleanupCompact: true})
	p.cfg.Now = time.Now
	applyTo(t, command{kind: kindBatches}, timed(0, 0, 0), p)
	applyTo(t, command{kind: kindRoll}, nil, p)
	for level, want := range []string{"compact", "compact", "compact with grace"} {
		p.cfg.Level = func() int { return level }
		if due := p.group.maintainer.plan(p); len(due) != 1 || DescribeEntry(due[0]) != want {
			t.Errorf("level %d: planned %v, want %q", level, due, want)
		}
	}
}
