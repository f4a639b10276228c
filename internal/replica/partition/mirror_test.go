package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/pkg/replication"
)

// mirroring is a partition that has begun to mirror.
type mirroring struct{ *transactor }

func newMirroring(t *testing.T) mirroring {
	r := mirroring{newTransactor(t)}
	r.want(nil, MirrorStep{Begin: "source"})
	return r
}

func (r mirroring) try(ext, data []byte) error {
	return solo(r.p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Data: data, Extensions: ext}})[0].(*outcome).err
}

// want applies a step and restarts, so that every result must also be in the manifest.
func (r mirroring) want(want error, step MirrorStep, batches ...[]byte) {
	r.Helper()
	step.After += r.p.Mirror().Progress().Last.CRC
	if err := r.try(r.p.Mirror().command(1, step), slices.Concat(batches...)); !errors.Is(err, want) {
		r.Fatalf("%+v: %v, want %v", step, err, want)
	}
	r.restart()
}

func (r mirroring) wantOffsets(start, stable, end int64) {
	r.Helper()
	if o, _ := r.p.Offsets(); o.Start != start || o.LastStable != stable || o.HighWatermark != end {
		r.Fatalf("offsets %+v, want start %d, stable %d, end %d", o, start, stable, end)
	}
}

// foreign is a batch of producer 7, with sequence 0.
func foreign(base int64, records int, transactional bool) []byte {
	b := record.Builder{Producer: &record.Sequence{ID: 7}}
	for range records {
		b.Add(1, []byte("k"), []byte("foreign"))
	}
	batch := b.Batch()
	if batch.SetBaseOffset(base); transactional {
		batch.SetTransactional()
	}
	return batch
}

func TestMirrorRefusesStepsThatDoNotFollow(t *testing.T) {
	r := newMirroring(t)
	r.want(nil, MirrorStep{}, foreign(0, 2, false))
	r.want(ErrMirrorStale, MirrorStep{From: 4}, foreign(4, 2, false))
	r.want(ErrMirrorStale, MirrorStep{From: 2, After: 1}, foreign(2, 2, false))
	r.want(ErrMirrorStale, MirrorStep{}, foreign(0, 2, false))
	if err := r.try(r.p.Mirror().command(2, MirrorStep{From: 2}), foreign(2, 1, false)); !errors.Is(err, ErrOtherTerm) {
		t.Errorf("a step of another term: %v", err)
	}
	r.want(nil, MirrorStep{From: 2, Halt: "diverged"})
	r.want(ErrMirrorStale, MirrorStep{From: 2}, foreign(2, 1, false))
	r.wantOffsets(0, 2, 2)
}

func TestMirrorFollowsTheLogStart(t *testing.T) {
	r := newMirroring(t)
	r.want(nil, MirrorStep{Start: 100, SourcePosition: SourcePosition{CaughtUp: 1}}, foreign(98, 4, false), foreign(102, 1, true))
	r.wantOffsets(100, 102, 103)
	r.want(nil, MirrorStep{From: 103, Start: 200}, foreign(200, 1, false))
	r.wantOffsets(200, 201, 201)
	r.want(nil, MirrorStep{From: 201, Start: 150, GapEnd: 210})
	r.wantOffsets(200, 210, 210)
	if got := r.p.Mirror().Progress(); got.Missed != 97 || got.Last.End != 201 {
		t.Errorf("%+v, want 97 missed offsets, and the source's batch as the last", got)
	}
}

func TestMirrorSuspendsRetention(t *testing.T) {
	r := newMirroring(t)
	r.want(nil, MirrorStep{}, foreign(0, 200, false), foreign(200, 200, false))
	r.p.SetSettings(Settings{CleanupDelete: true})
	expires := func() bool {
		return slices.ContainsFunc(r.p.group.maintainer.plan(r.p), func(ext []byte) bool { return kind(ext[1]) == kindLogStart })
	}
	if _, err := r.p.DeleteRecords(1); expires() || !errors.Is(err, ErrMirrored) {
		t.Errorf("retention applies: %v; DeleteRecords: %v", expires(), err)
	}
	if r.want(nil, MirrorStep{Promote: true}); !expires() {
		t.Error("retention does not apply after the promotion")
	}
}

func TestPromotionForgetsForeignProducers(t *testing.T) {
	r := newMirroring(t)
	r.want(nil, MirrorStep{}, foreign(0, 1, true))
	if err := r.apply(command{kind: kindBatches}, batchOf(t, 1)).batches[0].err; !errors.Is(err, ErrMirrored) || r.write(txn(7, 0, 1), "k", "early") == nil {
		t.Errorf("a write was accepted before the promotion: %v", err)
	}
	r.end(txn(7, 0, 1), true)
	r.wantOffsets(0, 0, 1)

	r.want(nil, MirrorStep{Promote: true})
	r.want(ErrMirrorStale, MirrorStep{From: 2}, foreign(2, 1, false))
	if err := errors.Join(r.write(txn(7, 0, 2), "k", "local"), r.end(txn(7, 0, 2), true).err); err != nil {
		t.Fatal(err)
	}
	r.wantOffsets(0, 4, 4)
	_, aborted, err := r.p.Outcomes()
	if got := r.p.Mirror().Progress(); err != nil || !slices.Equal(aborted, []record.Aborted{{ProducerID: 7, Marker: 1}}) || got.PromotedAt != 1 || got.Aborted != 1 {
		t.Errorf("aborted %v, %v, state %+v", aborted, err, got)
	}
}

func TestOutdatedSettingsCloseNoPartition(t *testing.T) {
	promoted, written, fresh := newMirroring(t), mirroring{newTransactor(t)}, mirroring{newTransactor(t)}
	promoted.want(nil, MirrorStep{Promote: true})
	written.apply(command{kind: kindBatches}, batchOf(t, 1))
	settings := MirrorSettings{Phase: Mirrored, Source: "source"}
	for _, r := range []mirroring{promoted, written} {
		r.want(ErrMirrorStale, MirrorStep{Begin: "source"})
		if err := r.p.Mirror().admit(&Write{}, settings); err != nil {
			t.Error(err)
		}
	}
	// Neither a batch nor a marker may take offset 0 before mirroring begins.
	batch, marker := fresh.p.Mirror().admit(&Write{}, settings), fresh.p.Mirror().admit(&Write{Marker: new(Marker)}, settings)
	if !errors.Is(batch, ErrMirrored) || !errors.Is(marker, ErrPromoting) {
		t.Errorf("a batch gets %v, and a marker %v", batch, marker)
	}
}

func TestMirrorKeepsTheSourcePosition(t *testing.T) {
	r := newMirroring(t)
	r.want(nil, MirrorStep{SourcePosition: SourcePosition{9, 1, 5, true}}, foreign(0, 1, true))
	r.want(nil, MirrorStep{From: 1, Start: 1, GapEnd: 1, SourcePosition: SourcePosition{8, 2, 4, false}})
	r.want(ErrMirrorStale, MirrorStep{From: 1, Begin: "other"})
	r.prints(MirrorState{Source: "source", Last: MirroredBatchOf(foreign(0, 1, true)), SourcePosition: SourcePosition{9, 2, 5, true}})(r.p.Mirror().Progress().MirrorState)
	_, hangs := r.p.OldestOpen()
	r.prints(false, batchOutcome{base: -1}, nil)(hangs, r.end(txn(7, 5, 0), false), r.p.Mirror().admit(&Write{Marker: new(Marker)}, MirrorSettings{}))
	for size, want := range map[int64]int{smallSegment: 300, smallSegment - 1: smallEntry} {
		r.apply(command{kind: kindSegmentBytes, arg: [2]int64{size}}, nil)
		first, _, last := r.p.Mirror().Cut(slices.Repeat(foreign(0, 1, false), 300))
		r.prints(want)(len(first) / int(last.Bytes))
	}
	r.p.setStatus(replication.Status{})
	r.is(r.p.Mirror().admit(&Write{}, MirrorSettings{}), ErrNotLeader)

	// A partition that was never mirrored keeps its own transactions.
	r = mirroring{newTransactor(t)}
	r.want(ErrMirrorStale, MirrorStep{})
	r.is(r.write(txn(1, 0, 1), "k", "v"), nil)
	r.want(nil, MirrorStep{Promote: true})
	r.prints(true, 1)(r.p.Mirror().Progress().Promoted, r.p.OpenNumber(1, 0))
}
