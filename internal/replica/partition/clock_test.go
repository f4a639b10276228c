package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// fixedTime is a ClusterTime in Unix ms, on a node whose clock was once behind.
type fixedTime struct {
	reached, now int64
	behind       time.Duration
}

func (f fixedTime) Bounds() (reached, now time.Time) {
	return time.UnixMilli(f.reached), time.UnixMilli(f.now)
}

func (f fixedTime) FileTime(modified time.Time) time.Time { return modified.Add(f.behind) }

const weekMS = 7 * 24 * 3600 * 1000

func TestDeletionsUseTheReachedTime(t *testing.T) {
	r := newTransactor(t)
	r.apply(command{kind: kindBatches}, timed(1000, 1000, 1000))
	r.apply(command{kind: kindShares, payload: share.Change{Op: share.Delete, Epoch: share.Epoch{Term: 1}}.Append(nil)}, nil)
	r.apply(command{kind: kindRoll}, nil)
	r.p.cfg.Time = fixedTime{reached: 5000, now: weekMS}
	r.p.SetSettings(Settings{CleanupCompact: true, MinCompactionLag: time.Hour})
	r.prints("[]")(r.due())

	// Old tombstones go by the earlier time, and new ones get their horizon from the later one.
	r.p.SetSettings(Settings{CleanupCompact: true, DeleteRetention: time.Second})
	planned := r.p.group.maintainer.plan(r.p)[0]
	c := valueOf(decodeCommand(planned))
	r.prints(5000, weekMS+1000)(c.time, c.time+c.arg[1])
	r.prints(5000, weekMS)(entryTime(weekMS, []item{{command: planned}}), entryTime(weekMS, []item{{command: r.p.command(kindCompacted)}}))

	r.p.SetSettings(Settings{CleanupDelete: true, RetentionTime: time.Hour, RetentionBytes: -1, ProducerExpiry: producerExpiry})
	r.prints("[]")(r.due())
	r.p.cfg.Time = fixedTime{reached: weekMS, now: weekMS}
	r.prints("[expire[518400000] log start[1]]")(r.due())
}

func TestFileTimesOfASlowClock(t *testing.T) {
	r := newTransactor(t)
	r.p.SetSettings(Settings{CleanupDelete: true, RetentionTime: time.Hour, RetentionBytes: -1})
	r.apply(command{kind: kindBatches}, timed(-1, -1, -1))
	persist(t, r.p)
	now := time.Now().UnixMilli() + weekMS
	r.p.cfg.Time = fixedTime{now, now, weekMS * time.Millisecond}
	r.prints("[]")(r.due())
	r.p.cfg.Time = fixedTime{now, now, 0}
	r.prints("[log start[1]]")(r.due())
}

func TestAppendTimesFromTheFutureExpire(t *testing.T) {
	r := newTransactor(t)
	s := Settings{CleanupDelete: true, RetentionTime: time.Hour, RetentionBytes: -1, SegmentTime: time.Hour, LogAppendTime: true}
	r.p.SetSettings(s)
	r.now = 500 * weekMS
	r.apply(command{kind: kindBatches}, appendedAt(r.now))
	r.prints(500 * weekMS)(r.p.state.manifest(r.p.log.State()).state().appendTime)
	r.now = weekMS
	r.prints("[roll[0]]")(r.due())
	r.apply(command{kind: kindRoll}, nil)
	r.now += weekMS // a jump of the clock is no age
	r.prints("[]")(r.due())
	seen := *r.p.futureSegments.Load()
	seen[0] = seen[0].Add(-2 * time.Hour)
	r.prints("[log start[1]]")(r.due())
}

func appendedAt(ms int64) record.Batch {
	b := timed(0, 0, 0)
	b.SetMaxTimestamp(ms, true)
	return b
}

func TestTimestampsOfOthersStand(t *testing.T) {
	f := func(b record.Batch, refill int64) {
		r := newTransactor(t)
		r.p.SetSettings(Settings{CleanupDelete: true, RetentionTime: time.Hour, RetentionBytes: -1, LogAppendTime: true})
		r.now = weekMS
		r.apply(command{kind: kindBatches}, appendedAt(r.now))
		r.p.state.refill = refill
		r.prints(nil)(r.p.appendAt(b, 1, entry{term: 1}))
		r.p.state.refill = 0
		r.due()
		r.p.dateUploads(r.p.log.State().Segments, r.p.state.appendTime, time.UnixMilli(r.now))
		r.prints(true, true)(r.p.futureSegments.Load() == nil, r.p.futureUploads.Load() == nil)
	}
	f(timed(2*weekMS, 2*weekMS, 2*weekMS), 0) // from before the topic had append times
	f(appendedAt(2*weekMS), 1)                // restored
}

func TestCompactionHoldOutlastsAStepBack(t *testing.T) {
	r := newTransactor(t)
	r.p.cfg.Now = func() time.Time { return time.UnixMilli(2 * weekMS) }
	r.p.compactor.Hold("backup", time.Minute)
	back := time.UnixMilli(weekMS)
	r.prints(true, false)(r.p.compactor.heldLocked(back), r.p.compactor.heldLocked(back.Add(time.Minute)))
}

func TestUploadsFromTheFutureAgeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Partition
		ages := func(lastOffsets ...int64) (all []time.Duration) {
			var segs []seglog.SegmentInfo
			for _, last := range lastOffsets {
				segs = append(segs, seglog.SegmentInfo{LastOffset: last, MaxTimestamp: time.Now().UnixMilli() + weekMS})
			}
			p.dateUploads(segs, segs[0].MaxTimestamp, time.Now())
			for _, seg := range segs {
				all = append(all, time.Since(time.UnixMilli(seg.MaxTimestamp)))
			}
			return all
		}
		expect{t}.prints("[0s 0s]")(ages(9, 99))
		time.Sleep(time.Hour)
		expect{t}.prints("[1h0m0s 0s]")(ages(19, 109)) // the run has lost a segment, and gained one
		expect{t}.prints("[1h0m0s 0s]")(ages(99, 109))
	})
}

func TestProducersFromTheFutureExpire(t *testing.T) {
	r, level := newTransactor(t), featurelevel.Evidence
	r.p.cfg.Level = func() int { return level }
	r.p.SetSettings(Settings{ProducerExpiry: producerExpiry})
	pass := func(d time.Duration) { r.p.steady.since = r.p.steady.since.Add(-d) }
	for range 2 { // the second excursion, between two rounds, restarts the wait
		r.now = 500 * weekMS
		r.prints(nil)(r.write(Transaction{ProducerID: 1}, "k", "v"))
		r.step(Write{Marker: &Marker{Transaction: Transaction{ProducerID: 2, Number: 1}}})
		r.apply(command{kind: kindShares, payload: share.Change{Op: share.Delete, Epoch: share.Epoch{Term: 1}}.Append(nil)}, nil)
		r.now = weekMS
		r.prints("[]")(r.due())
		pass(producerExpiry - time.Hour)
		r.prints("[]")(r.due())
	}
	pass(time.Hour)
	level--
	r.prints("[]")(r.due())
	level++
	r.prints("[restamp[604800000]]")(r.due())
	r.apply(command{kind: kindRestamp, arg: [2]int64{weekMS}}, nil)
	r.prints("[]")(r.due())
	r.now += weekMS
	r.apply(valueOf(decodeCommand(r.p.group.maintainer.plan(r.p)[0])), nil)
	r.prints(0, 0, 0)(r.p.state.producers.Len(), r.p.state.transactions.Len(), len(r.p.state.shares.Deleted))
}

func TestTombstonesFromTheFutureExpire(t *testing.T) {
	r := newTransactor(t)
	r.p.cfg.Level = func() int { return featurelevel.Evidence }
	r.p.SetSettings(Settings{CleanupCompact: true, DeleteRetention: time.Hour})
	compact := func(want string, kept int) {
		t.Helper()
		r.prints(want)(r.due())
		r.apply(valueOf(decodeCommand(r.p.group.maintainer.plan(r.p)[0])), nil)
		persist(t, r.p)
		stats, _, err := r.p.compactor.Compact(t.Context(), CompactLimits{Memory: 1 << 20})
		r.prints(kept, nil)(stats.Kept, err)
		r.apply(command{kind: kindCompacted, arg: [2]int64{r.p.state.compactions.seq, time.Hour.Milliseconds()}}, nil)
		r.prints("[]")(r.due())
	}
	var b record.Builder
	b.Add(1000, []byte("k"), nil)
	r.apply(command{kind: kindBatches}, b.Batch())
	r.apply(command{kind: kindRoll}, nil)
	r.now = 500 * weekMS
	compact("[compact with grace[1 3600000]]", 1)
	r.prints(r.now)(r.p.state.manifest(r.p.log.State()).state().compactTime)
	for _, r.now = range []int64{weekMS, 2 * weekMS} { // a jump of the clock is no age
		r.prints("[]")(r.due())
	}
	r.p.steady.since = r.p.steady.since.Add(-time.Hour)
	compact("[compact and restamp[1 3600000]]", 1)
	r.now += time.Hour.Milliseconds()
	compact("[compact with grace[1 3600000]]", 0)
}

func TestEvictionKeepsTimestampsFromTheFuture(t *testing.T) {
	r := newTiered(t, 2*weekMS, 3*weekMS)
	r.now, r.p.state.appendTime, r.settings.Remote.LocalBytes = weekMS, 3*weekMS, 0
	r.p.SetSettings(r.settings)
	r.upload()
	r.due()
	e, due := r.p.Tier().DueEviction()
	r.prints(true, 2*weekMS)(due, e.MaxTimestamp)
}
