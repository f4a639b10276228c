package partition

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/share"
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

	r.p.SetSettings(Settings{CleanupDelete: true, RetentionTime: time.Hour, RetentionBytes: -1})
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
	r.apply(command{kind: kindBatches}, timed(r.now, r.now, r.now))
	r.now = weekMS
	r.prints("[roll[0]]")(r.due())
	r.apply(command{kind: kindRoll}, nil)
	r.now += weekMS // a jump of the clock is no age
	r.prints("[]")(r.due())
	seen := *r.p.futureSegments.Load()
	seen[0] = seen[0].Add(-2 * time.Hour)
	r.prints("[log start[1]]")(r.due())

	s.LogAppendTime = false // a producer's timestamp stands, as in Kafka
	r.p.SetSettings(s)
	r.prints("[]")(r.due())
}
