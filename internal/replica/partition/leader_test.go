package partition

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// soleLeader is the first of two partitions in a shard that has one replica, with real raft.
type soleLeader struct {
	expect
	p       *Partition
	shard   *Shard
	epoch   int32
	level   atomic.Int32
	now     atomic.Int64 // Unix ms
	changed chan struct{}
}

func newSoleLeader(t *testing.T) *soleLeader {
	t.Parallel()
	return soleLeaderOn(t, vfs.NewMem())
}

func soleLeaderOn(t *testing.T, disk vfs.FS) *soleLeader {
	l, cfg := &soleLeader{expect: expect{t}, changed: make(chan struct{}, 1)}, aloneOn(t, disk)
	l.level.Store(featurelevel.Known)
	cfg.Level, cfg.Now = func() int { return int(l.level.Load()) }, func() time.Time { return time.UnixMilli(l.now.Load()) }
	cfg.Index, cfg.OnChange = 9, func() { signal(l.changed) }
	var err error
	l.shard, err = OpenShard(ShardConfig{Config: cfg, Configure: func(_ Identity, c *Config) { c.Settings = cfg.Settings },
		Deleted: func(string) bool { return false }, Released: func(Identity) bool { return false }})
	l.is(err, nil)
	t.Cleanup(func() { l.is(l.shard.Close(), nil) })
	l.shard.Want([]Addition{{identityOf(1), 1 << 20}, {identityOf(2), 1 << 20}})
	l.await(func() bool { return len(l.shard.Partitions()) == 2 })
	l.p = l.shard.Partitions()[0]
	l.epoch = int32(leads(t, l.p))
	return l
}

func (l *soleLeader) await(done func() bool) {
	l.Helper()
	for !done() {
		select {
		case <-l.changed:
		case <-time.After(30 * time.Second):
			l.Fatal("the shard does not change")
		}
	}
}

func resultOf[T any](start func(done func(T))) T {
	result := make(chan T, 1)
	start(func(v T) { result <- v })
	return <-result
}

func (l *soleLeader) append(batch []byte) AppendResult {
	return appendTo(l.p, Write{Batch: batch, All: true})
}

func TestLeaderRestores(t *testing.T) {
	l := newSoleLeader(t)
	r, first := l.p.Restorer(), foreign(10, 2, false)
	fill := func(batches ...[]byte) error { return r.Fill(7, slices.Concat(batches...), int32(len(first))) }
	l.is(fill(first), ErrNoRefill)
	l.is(r.Begin(0, 10), ErrRefillData)
	l.is(r.Begin(7, -1), ErrRefillData)
	l.is(r.Begin(7, maxRefillOffset+1), ErrRefillData)
	l.is(r.Begin(7, 10), nil)
	l.is(r.Begin(7, 0), nil)
	l.is(r.Begin(8, 10), ErrRefilling)
	l.is(l.append(batchOf(t, 1)).Err, ErrRefilling)

	l.is(r.Fill(8, first, 1000), ErrNoRefill)
	l.is(fill(), ErrRefillData)
	l.is(fill(foreign(10, 3, false)), ErrRefillData)
	l.is(fill(first, first), ErrRefillData)
	l.is(fill(foreign(maxRefillOffset, 2, false)), ErrRefillData)
	l.level.Store(featurelevel.Transactions - 1)
	l.is(fill(foreign(10, 1, true)), ErrInvalidRecord)
	l.is(fill(record.Marker{}.Batch(0)), ErrInvalidRecord)
	l.is(fill(first), nil)
	l.level.Store(featurelevel.Known)
	l.is(fill(foreign(11, 2, false)), ErrRefillData)
	l.is(fill(first, foreign(12, 1, true)), nil)
	l.prints(Refill{Token: 7, Start: 10, Next: 13}, nil)(r.Progress())
	l.prints(true)(l.p.Restoring())

	l.is(r.End(8, 10, 13), ErrNoRefill)
	for _, offsets := range [][2]int64{{10, 12}, {9, 13}, {14, 13}, {10, maxRefillOffset + 1}} {
		l.is(r.End(7, offsets[0], offsets[1]), ErrRefillData)
	}
	l.is(r.End(7, 11, 20), nil)
	l.prints(Refill{Start: 11, Next: 21, Ended: 7}, nil)(r.Progress()) // with a marker for the open transaction
	l.prints(false, 21)(l.p.Restoring(), l.append(batchOf(t, 1)).BaseOffset)
	l.is(r.Begin(8, 0), ErrNotEmpty)
}

func TestLeaderMirrors(t *testing.T) {
	l := newSoleLeader(t)
	m := l.p.Mirror()
	store := func(epoch int32, step MirrorStep, batches []byte) error {
		return resultOf(func(done func(error)) { m.Store(epoch, step, batches, done) })
	}
	settings := l.p.currentSettings()
	settings.Mirror, settings.LogAppendTime = MirrorSettings{Phase: Mirrored, Source: "source"}, true
	l.p.SetSettings(settings)
	l.is(l.p.Restorer().Begin(7, 0), ErrMirrored)
	m.Settle()
	l.is(store(l.epoch+1, MirrorStep{}, nil), ErrOtherTerm)
	l.is(store(l.epoch, MirrorStep{GapEnd: maxRefillOffset + 1}, nil), ErrRefillData)

	large := foreign(2, maxEntryBytes/10, false)
	first, rest, last := m.Cut(slices.Concat(foreign(0, 1, false), foreign(1, 1, false), large))
	l.prints(len(large), 2)(len(rest), last.End)
	l.is(store(l.epoch, MirrorStep{}, first), nil)
	l.prints(last)(m.Progress().Last)
	first, rest, _ = m.Cut(rest)
	l.prints(len(large), 0)(len(first), len(rest))
	l.is(l.append(batchOf(t, 1)).Err, ErrMirrored)

	settings.Mirror.Phase = Promoting
	l.p.SetSettings(settings)
	l.is(l.append(batchOf(t, 1)).Err, ErrPromoting)
	settings.Mirror.Phase = Promoted
	l.p.SetSettings(settings)
	m.Settle()
	l.is(store(l.epoch, MirrorStep{From: 2, After: last.CRC}, nil), ErrMirrorStale)
	l.prints(false, 2)(m.Active(), l.append(batchOf(t, 1)).BaseOffset)
}

func TestLeaderCommitsShareGroups(t *testing.T) {
	l := newSoleLeader(t)
	s := l.p.Shares()
	commit := func(epoch int32, op share.Op, group string) error {
		return resultOf(func(done func(error)) {
			s.Commit(epoch, share.Change{Op: op, Group: group, Epoch: share.Epoch{Term: 1}}, done)
		})
	}
	l.is(commit(l.epoch+1, share.Initialize, "g"), ErrOtherTerm)
	l.is(commit(l.epoch, share.Update, "g"), share.ErrNoState)
	l.is(commit(0, share.Initialize, "\xff"), ErrInvalidRecord)
	l.is(commit(0, share.Initialize, "g"), nil)
	l.is(commit(l.epoch, share.Update, "g"), nil)
	l.prints((&share.Group{Name: "g"}).Size())(l.p.group.shareBytes.Load())
	l.is(s.Confirm(l.epoch, time.Now()), nil)
	l.is(s.Confirm(l.epoch+1, time.Time{}), ErrNotLeader)
	l.level.Store(featurelevel.ShareGroups - 1)
	l.is(commit(0, share.Update, "g"), ErrNotTaken)
	l.is(l.shard.Close(), nil)
	l.is(s.Confirm(l.epoch, time.Time{}), ErrNotLeader)
	l.prints(0)(l.p.group.shareBytes.Load())
}

func TestLeaderSearchesAndDeletes(t *testing.T) {
	l := newSoleLeader(t)
	l.is(l.append(timed(10, 30, 10, 30, 20)).Err, nil)
	l.prints(1, 30, l.epoch, true, nil)(l.p.OffsetForTimestamp(t.Context(), 11))
	l.prints(0, 0, 0, false, nil)(l.p.OffsetForTimestamp(t.Context(), 31))
	l.prints(l.epoch, 3, nil)(l.p.EpochEnd(l.epoch))
	l.prints(-1, ErrOutOfRange)(l.p.DeleteRecords(4))
	l.prints(-1, ErrOutOfRange)(l.p.DeleteRecords(-2))
	l.prints(2, nil)(l.p.DeleteRecords(2))
	l.prints(2, nil)(l.p.DeleteRecords(0))
	l.prints(2, 20, l.epoch, true, nil)(l.p.OffsetForTimestamp(t.Context(), 11))
	l.prints(seglog.Digest{}, 2, nil)(l.p.Storage().Digest(seglog.DigestRequest{From: 1, To: 3}))
	if _, _, err := l.p.Storage().Digest(seglog.DigestRequest{From: 2, To: 4}); err == nil {
		t.Error("there is a digest beyond the high watermark")
	}
	l.p.SetSettings(Settings{CleanupCompact: true})
	_, err := l.p.DeleteRecords(3)
	l.is(err, ErrPolicy)
	l.p.SetSettings(Settings{CleanupCompact: true, CleanupDelete: true, RetentionTime: -1, RetentionBytes: -1})
	l.prints(3, nil)(l.p.DeleteRecords(-1))
	l.is(l.shard.Close(), nil)
	l.prints(-1, ErrNotLeader)(l.p.DeleteRecords(0))
	l.prints(-1, -1, ErrNotLeader)(l.p.EpochEnd(l.epoch))
	l.prints(0, 0, 0, false, ErrNotLeader)(l.p.OffsetForTimestamp(t.Context(), 0))
	l.prints(Refill{}, ErrNotLeader)(l.p.Restorer().Progress())
}

func TestLeaderAnswersARepeatAsTheOriginal(t *testing.T) {
	l := newSoleLeader(t)
	l.prints(-1)(l.append(batchOf(t, 1)).AppendTime)
	l.p.SetSettings(Settings{SegmentBytes: 1 << 20, LogAppendTime: true})
	l.is(l.append(fromProducer(t, 1, 5)).Err, ErrUnknownProducer)
	for range 2 {
		l.now.Add(1000)
		r := l.append(fromProducer(t, 1, 5))
		l.prints(1, 1000, nil)(r.BaseOffset, r.AppendTime, r.Err)
	}
}

func TestSlowLeaderDoesNotWriteRepeats(t *testing.T) {
	r := newTransactor(t)
	stored := fromProducer(t, 1, 0)
	r.apply(command{kind: kindBatches}, slices.Concat(batchOf(t, 3), stored))
	var answered []int64
	items := []pending{
		{Write: Write{Batch: stored}, done: func(r AppendResult) { answered = append(answered, r.BaseOffset) }},
		{Write: Write{Batch: stored}, copies: 3}, {Write: Write{Batch: stored, Term: 1}}, {Write: Write{Batch: stored}, command: []byte{1}},
		{Write: Write{Batch: fromProducer(t, 1, 1)}}, {Write: Write{Batch: batchOf(t, 1)}}, {Write: Write{Marker: new(Marker)}},
	}
	for n, slow := range []bool{false, true} {
		r.p.group.commitsSlowly.Store(slow)
		if left := r.p.appender.answerRepeats(items); len(left) != len(items)-n || !slices.Equal(answered, []int64{3}[:n]) {
			t.Errorf("slow %t: %d writes are left, and the answers have the offsets %v", slow, len(left), answered)
		}
	}
}

func TestLeaderSeals(t *testing.T) {
	l := newSoleLeader(t)
	batch := batchOf(t, 1)
	l.is(l.append(batch).Err, nil)
	l.shard.WantSealed([]Split{{Into: 10, Partitions: []Identity{identityOf(1)}}})
	l.await(func() bool { return len(l.shard.Seals()) == 1 })
	l.is(l.append(batchOf(t, 1)).Err, ErrNotTaken)
	l.prints(false, true, 0)(l.p.Takes(), l.shard.Partitions()[1].Takes(), len(l.shard.changes()))
	l.prints(3, len(batch))(l.shard.NextSlot(), l.shard.Size())
}

func TestHoldsDelayCompaction(t *testing.T) {
	r := newTransactor(t)
	r.p.SetSettings(Settings{CleanupCompact: true})
	r.apply(command{kind: kindBatches}, timed(0, 0, 0))
	r.apply(command{kind: kindRoll}, nil)
	due := func(at time.Duration, want int) {
		t.Helper()
		r.p.cfg.Now = func() time.Time { return time.Unix(0, 0).Add(at) }
		if got := r.p.group.maintainer.plan(r.p); len(got) != want {
			t.Errorf("%d commands are due, want %d", len(got), want)
		}
	}
	due(0, 1)
	r.p.compactor.Hold("a", time.Hour)
	r.p.compactor.Hold("b", time.Hour)
	r.p.compactor.Hold("b", 0)
	due(maxCompactionLease-1, 0)
	due(maxCompactionLease, 1)
	r.p.compactor.Hold("a", time.Hour)
	r.p.compactor.Hold("a", 0)
	due(maxCompactionLease, 1)
}

func appendTo(p *Partition, w Write) AppendResult {
	return resultOf(func(done func(AppendResult)) { p.Append(w, done) })
}

func TestLeaderFlushesGatheredWrites(t *testing.T) {
	l, results := newSoleLeader(t), make(chan AppendResult, 2)
	var unflushed *Queue
	for _, p := range l.shard.Partitions() {
		unflushed = p.Append(Write{Batch: batchOf(t, 1), More: true}, func(r AppendResult) { results <- r })
	}
	unflushed.Flush()
	for range 2 {
		r := <-results
		l.prints(0, nil, true)(r.BaseOffset, r.Err, r.Logged > 0)
	}
}

func TestLeaderStoresTransactions(t *testing.T) {
	l := newSoleLeader(t)
	l.now.Store(5)
	l.p.SetSettings(Settings{SegmentBytes: 1, LogAppendTime: true})
	write := func(id int64, sequence int32, term int32) error {
		b := record.Batch(fromProducer(t, id, sequence))
		b.SetTransactional()
		return appendTo(l.p, Write{Batch: b, Number: 3, Term: uint64(term)}).Err
	}
	l.is(write(1, 7, 0), ErrUnknownProducer)
	l.is(write(1, 7, 0), nil)
	l.is(write(2, -1, l.epoch+1), ErrOtherTerm)
	l.is(write(2, -1, l.epoch), nil) // a coordinator's batches have no sequence, and are never duplicates
	l.is(write(2, -1, l.epoch), nil)
	l.prints(3, 3, 0)(l.p.log.Segments(), l.p.OpenNumber(1, 0), l.p.OpenNumber(1, 1))
	for range 20 { // in any order of the map
		l.prints(OpenTransaction{Transaction: txn(1, 0, 3), Since: 5}, true)(l.p.OldestOpen())
	}
	l.prints([]Producer{{1, 0, 7, 5, -1, 0}, {2, 0, -1, 5, -1, 1}}, nil)(l.p.Producers())
	l.now.Store(6)
	r := appendTo(l.p, Write{Marker: &Marker{Transaction: txn(1, 1, 3), Commit: true, CoordinatorEpoch: 9}})
	l.prints(3, Committed, -1)(r.BaseOffset, r.Ended, r.AppendTime)
	l.prints([]Producer{{1, 1, -1, 6, 9, -1}, {2, 0, -1, 5, -1, 1}}, nil)(l.p.Producers())
	l.prints(-1)(l.append(fromProducer(t, 1, 0)).AppendTime) // it is fenced
	l.is(l.shard.Close(), nil)
	l.prints(OpenTransaction{Transaction: txn(2, 0, 3), First: 1, Since: 5}, false)(l.p.OldestOpen())
	l.prints(0, ErrNotLeader)(l.p.OpenNumber(2, 0), errOf(l.p.Producers()))
}

func TestSlowLeaderProposesOnlyNewBatches(t *testing.T) {
	l := newSoleLeader(t)
	l.p.SetSettings(Settings{SegmentBytes: 1 << 20, LogAppendTime: true})
	l.now.Store(1)
	l.is(l.append(fromProducer(t, 1, 0)).Err, nil)
	for _, sequences := range [][]int32{{0}, {0}, {0, 1}} {
		release, results := l.p.group.queue.hold(t.Context()), make(chan AppendResult, 2)
		l.now.Store(2)
		l.p.group.commitsSlowly.Store(true)
		for _, sequence := range sequences {
			l.p.Append(Write{Batch: fromProducer(t, 1, sequence)}, func(r AppendResult) { results <- r })
		}
		release()
		for _, sequence := range sequences {
			r := <-results
			l.prints(sequence, sequence+1, nil)(r.BaseOffset, r.AppendTime, r.Err)
		}
	}
}

func TestRepeatOfACompactedBatchHasNoAppendTime(t *testing.T) {
	r := newTransactor(t)
	for _, at := range []int64{100, 200} {
		var b record.Builder
		b.Add(0, []byte("key"), []byte("value"))
		batch := b.Batch()
		batch.SetMaxTimestamp(at, true)
		r.apply(command{kind: kindBatches}, batch)
	}
	r.compact()
	r.apply(command{kind: kindBatches}, timed(5, 5, 5)) // with CreateTime
	for base, want := range []int64{-1, 200, -1} {
		r.prints(want)(r.p.appender.appendTimeOf(pending{appendTime: 300}, batchOutcome{base: int64(base), duplicate: true}))
	}
}

func TestLeaderRestoresInEntriesThatFitTheLog(t *testing.T) {
	l, data := newSoleLeader(t), []byte(nil)
	l.is(l.p.Restorer().Begin(7, 0), nil)
	for offset, size := range []int{maxEntryBytes, maxEntryBytes / 3, maxEntryBytes / 3, maxEntryBytes / 2} {
		batch := record.Batch(recordtest.Encode(t, 0, []recordtest.Record{{Value: make([]byte, size)}}))
		batch.SetBaseOffset(int64(offset))
		data = append(data, batch...)
	}
	before := l.p.Group().LastIndex()
	l.is(l.p.Restorer().Fill(7, data, 1<<20), nil)
	entries := slices.DeleteFunc(slices.Collect(l.p.Group().LogAfter(before)), func(l *raft.Log) bool { return len(l.Data) == 0 })
	l.prints(3, len(data), ErrRefilling)(len(entries), l.p.Size(), errOf(l.p.Producers()))
}

func TestLeaderStopsAtAnInvalidEntry(t *testing.T) {
	l := newSoleLeader(t)
	l.is(l.p.commit([]byte("no batch"), kindBatches), ErrStorage)
	l.is(l.shard.Group().Stopped(), ErrStorage)
	_, serves := l.p.Offsets()
	l.prints(false)(serves)
	l.is(errOf(l.p.Fetch(Fetch{})), ErrNotLeader)
	l.is(errOf(l.p.Storage().Progress()), ErrStorage)
	l.p.group.queue.accept(false)
	l.is(l.append(batchOf(t, 1)).Err, ErrStorage)
	l.prints(false)(l.shard.HasRemoved(nil))
}
