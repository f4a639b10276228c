package copier

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestFailuresRestartTheVerification(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(cause error, pause time.Duration, halts, untilCommit bool) {
			t.Helper()
			one := feedOf("a", 0)
			one.stage = copying
			if code, ok := cause.(*kerr.Error); ok {
				one.receive(&kmsg.FetchResponseTopicPartition{ErrorCode: code.Code, HighWatermark: -1}, time.Now(), nil)
			} else {
				one.failure.Store(&cause)
			}
			if one.load() || one.stage != unverified || !one.router.stale.Load() || time.Until(one.retryAt) != pause || isObstacle(one.problem) != halts || errors.As(one.problem, new(recordsError)) != untilCommit {
				t.Errorf("stage %d for %v after %#v", one.stage, time.Until(one.retryAt), one.problem)
			}
			time.Sleep(pause)
			one.inFlight.Add(1)
			if one.failure.Store(&errOmitted); one.load() || errors.Is(one.problem, errOmitted) {
				t.Errorf("a step in flight was not awaited, or has replaced the cause: %v", one.problem)
			}
		}
		f(kerr.NotLeaderForPartition, retryInterval, false, false)
		f(kerr.OffsetOutOfRange, retryInterval, true, false)
		f(kerr.CorruptMessage, slowRetry, true, true)
		f(kerr.KafkaStorageError, retryInterval, false, true)
		f(partition.ErrNotLeader, retryInterval, false, true)
		f(partition.ErrStorage, slowRetry, false, true)
	})
}

func TestStateFollowsProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, local, m := feedOf("a", 0), partition.MirrorProgress{}, cluster.Mirror{From: []string{"source"}}
		f := func(event func(), after time.Duration, want report.State) {
			t.Helper()
			event()
			time.Sleep(after)
			if got, reason := p.stateLocked(local, m); got != want {
				t.Errorf("got %s (%s), want %s", got, reason, want)
			}
		}
		fails, blocked := func() { p.fail(errOmitted) }, func() { p.fail(obstaclef(topicDeleted, "deleted")) }
		f(p.restart, freshFor, report.Starting)
		f(func() { p.responded = true }, 0, report.Copying)
		f(p.restart, 0, report.Starting)
		f(func() {}, freshFor+1, report.Stalled)
		f(fails, haltAfter, report.Stalled)
		f(p.advanced, 0, report.Starting)
		f(fails, haltAfter, report.Stalled)
		f(blocked, haltAfter-1, report.Stalled)
		f(blocked, 1, report.Halted)
		f(p.restart, 0, report.Halted)
		f(p.advanced, 0, report.Starting)
		f(func() { local.Source = "other" }, 0, report.Halted)
		f(func() { local.Source, local.Offsets.HighWatermark = "", 1 }, 0, report.Halted)
		f(func() { local.Source = p.sourceTopic }, 0, report.Starting)
		f(func() { p.retired.Store(true); p.retry(errOmitted) }, 0, report.Starting)
		f(func() { m.From = nil }, 0, report.Stalled)
		f(func() { local.Promoted, p.generation, p.sourceTopic = true, 1, "" }, 0, report.Starting)
		f(func() { local.MirrorState = partition.MirrorState{Generation: 1, Sealed: true} }, time.Hour, report.Sealed)
		f(func() { local.Sealed, local.Source = false, "standby" }, 0, report.Starting)
	})
}
