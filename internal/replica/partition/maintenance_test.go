package partition

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// due lists the commands of a round of maintenance at r.now, with their arguments.
func (r *transactor) due() []string {
	r.p.cfg.Now = func() time.Time { return time.UnixMilli(r.now) }
	return commandTexts(r.p.group.maintainer.plan(r.p))
}

func commandTexts(commands [][]byte) (all []string) {
	for _, ext := range commands {
		c := valueOf(decodeCommand(ext))
		all = append(all, strings.TrimSuffix(fmt.Sprint(c.describe(), c.arg[:kinds[c.kind].args]), "[]"))
	}
	return all
}

func TestMaintenanceFollowsTheSettings(t *testing.T) {
	r := newTransactor(t)
	r.p.cfg.Level = func() int { return featurelevel.Known }
	f := func(s Settings, low bool, want ...string) {
		t.Helper()
		r.p.SetSettings(s)
		r.p.cfg.Space = func(*replication.Group) Space { return Space{Low: low} }
		r.prints(want)(r.due())
	}
	keepNothing := Settings{CleanupDelete: true, RetentionTime: -1}
	f(keepNothing, true)
	f(Settings{SegmentBytes: 2000}, false)
	f(Settings{SegmentBytes: 3000}, false, "segment bytes[3000]")
	f(Settings{Mirror: MirrorSettings{Phase: Promoting, Source: "s"}}, false, `mirror {"begin":"s"}[0]`)
	f(Settings{Mirror: MirrorSettings{Phase: Promoted, Source: "s"}}, false, `mirror {"promote":true}[0]`)
	f(Settings{Mirror: MirrorSettings{Phase: Mirrored}}, false)
	f(Settings{Mirror: MirrorSettings{Source: "s"}}, false)
	r.is(errors.Join(r.write(txn(1, 0, 0), "a", "v"), r.write(txn(1, 0, 0), "b", "v")), nil)
	f(Settings{SegmentTime: 2 * time.Millisecond}, true)
	f(Settings{SegmentTime: time.Millisecond}, false, "roll[0]")
	f(Settings{Internal: true, SegmentBytes: 2000}, false)
	f(Settings{Internal: true, SegmentBytes: 100}, false, "segment bytes[100]", "roll[0]")
	f(keepNothing, false)
	f(keepNothing, true, "log start[2]")
	f(Settings{CleanupDelete: true, RetentionTime: -1, RetentionBytes: 1}, true)
	r.apply(command{kind: kindRoll}, nil)
	f(Settings{SegmentTime: time.Millisecond}, false)
	lazy := Settings{CleanupCompact: true, MinCleanableRatio: 1}
	f(lazy, true)
	f(Settings{CleanupCompact: true}, false, "compact with grace[2 0]")
	r.p.cfg.Stalled = func() bool { return true }
	f(Settings{CleanupCompact: true, CleanupDelete: true}, true)
	lazy.Internal = true
	f(lazy, false)
	f(lazy, true, "compact with grace[2 0]")
	r.p.cfg.Stalled = nil
	r.apply(command{kind: kindCompact, arg: [2]int64{2}}, nil)
	f(lazy, true)
	f(keepNothing, true)
	r.p.cfg.Level = nil
	f(Settings{Mirror: MirrorSettings{Phase: Promoted, Source: "s"}}, false)
}

const producerExpiry = 24 * time.Hour

func TestProducersExpireByTheirSetting(t *testing.T) {
	r := newTransactor(t)
	r.apply(command{kind: kindBatches}, fromProducer(t, 1, 0))
	r.now = weekMS
	due := func(expiry time.Duration, stalled bool) int {
		r.p.cfg.Stalled = func() bool { return stalled }
		r.p.SetSettings(Settings{ProducerExpiry: expiry})
		return len(r.due())
	}
	r.prints(1, 0, 0, 0)(due(6*producerExpiry, false), due(8*producerExpiry, false), due(0, false), due(time.Second, true))
}

func TestMaintenanceForgetsWhatHasEnded(t *testing.T) {
	for _, c := range []command{
		{kind: kindTransactions, steps: []step{{stepAbort, Marker{Transaction: txn(1, 0, 1)}}}},
		{kind: kindShares, payload: share.Change{Op: share.Delete, Epoch: share.Epoch{Term: 1}}.Append(nil)},
	} {
		r := newTransactor(t)
		r.p.SetSettings(Settings{ProducerExpiry: producerExpiry})
		r.apply(c, nil)
		r.p.appender.refused.Add(fromProducer(t, 2, 1), time.UnixMilli(r.now))
		r.prints("[]")(r.due())
		r.now = 5000 + producerExpiry.Milliseconds()
		r.prints("[expire[5000]]", 0)(r.due(), len(r.p.appender.refused))
		r.apply(command{kind: kindExpire, arg: [2]int64{5000}}, nil)
		r.prints("[]")(r.due())
	}
}

func TestTombstonesWaitForEveryReplica(t *testing.T) {
	r := newTransactor(t)
	r.p.group.raft.Store(valueOf(aloneOn(t, vfs.NewMem()).Host.OpenGroup(replication.GroupConfig{Replica: 1, Initial: []uint64{1, 2, 3}, StateMachine: solo(newTransactor(t).p)})))
	c, others := r.p.Compactor(), map[uint64]int64{2: 1, 3: 1}
	r.p.cfg.Replica, r.p.cfg.AskCompacted = 1, func(_ context.Context, replica uint64) (int64, error) {
		if seq, ok := others[replica]; ok {
			return seq, nil
		}
		return 1, io.EOF
	}
	round := func() []string { return commandTexts(r.p.group.maintainer.due(t.Context())) }
	r.p.SetSettings(Settings{CleanupCompact: true, DeleteRetention: 10 * time.Millisecond})
	var tombstone record.Builder
	tombstone.Add(1, []byte("key"), nil)
	r.apply(command{kind: kindBatches}, tombstone.Batch())
	r.apply(command{kind: kindRoll}, nil)
	r.apply(command{kind: kindGracedCompact, arg: [2]int64{1, 10}}, nil)
	r.is(errOf(c.Compact(t.Context(), CompactLimits{Memory: 1 << 20})), nil)
	r.now += 100
	r.prints(0, "[]", "[]")(valueOf(c.Compacted()), r.due(), round()) // it is not durable yet
	persist(t, r.p)
	r.prints("[compacted[1 10]]", 1)(round(), c.durable.Load())
	for _, change := range []func(){func() { delete(others, 2) }, func() { others[2] = 0 }} { // down, and behind
		change()
		for range repeatConfirmationAfter - 1 {
			r.prints("[]")(round())
		}
		r.prints("[compacted[0 10]]")(round())
	}
	r.prints("[]")(round())
	for range 2 { // a repeat does not extend the period
		r.apply(command{kind: kindCompacted, arg: [2]int64{1, 10}}, nil)
	}
	r.now += 8
	r.prints("[]")(round())
	r.now++
	r.prints("[compact[1 10]]", 1)(round(), len(r.p.state.graces.with(Compaction{Time: r.now})))
	r.prints(math.MaxInt64, 5)(after(5, math.MaxInt64), after(5, 0))
}

func TestCompactorReportsItsBacklog(t *testing.T) {
	r, told := newTransactor(t), 0
	r.p.cfg.OnCompaction = func() { told++ }
	c, waits := r.p.Compactor(), r.p.Mirror().StartWaits
	r.is(r.write(txn(1, 0, 1), "k", "v"), nil)
	r.apply(command{kind: kindRoll}, nil)
	sealed := r.p.Size()
	r.prints(0, 0)(c.DirtyBytes(), c.KeyMemory())
	r.p.SetSettings(Settings{CleanupCompact: true})
	r.prints(sealed, false)(c.DirtyBytes(), waits())
	r.end(txn(1, 0, 1), false)
	r.apply(command{kind: kindCompact, arg: [2]int64{1}}, nil)
	r.prints(1, sealed, seglog.KeyMemory(1), true, "[]")(told, c.DirtyBytes(), c.KeyMemory(), waits(), r.p.state.graces)
	r.prints(Layout{CompactedUpTo: 1, Log: r.p.log.State(), Settled: 2}, nil)(r.p.Storage().Layout())

	// Retention waits for an interrupted compaction, and not for one that fails.
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	r.is(errOf(c.Compact(cancelled, CompactLimits{})), context.Canceled)
	r.prints(true)(waits())
	r.is(errOf(c.Compact(t.Context(), CompactLimits{Wait: func(context.Context, int) error { return syscall.EIO }})), syscall.EIO)
	r.prints(false)(waits())
	r.prints(nil, 0, 0)(errOf(c.Compact(t.Context(), CompactLimits{})), c.DirtyBytes(), c.KeyMemory())
	for i := range maxCompactions + 1 {
		r.apply(command{kind: kindCompact}, nil)
		r.prints(i + 2)(c.Hold(fmt.Sprint(i), time.Second))
	}
	r.prints(true, 3, maxCompactionHolds)(waits(), r.p.state.compactions.list[0].Seq, len(c.holds))
}

func TestLeaderRepeatsMaintenance(t *testing.T) {
	e, cfg := expect{t}, aloneOn(t, vfs.NewMem())
	cfg.MaintenanceInterval = 10 * time.Millisecond
	cfg.Settings.CleanupDelete = true
	p := e.openSolo(cfg)
	leads(t, p)
	for offset := range int64(2) {
		e.is(appendTo(p, Write{Batch: batchOf(t, 1)}).Err, nil)
		testwait.True(t, "retention", func() bool { return valueOf(p.Storage().Progress()).Start > offset })
	}
}
