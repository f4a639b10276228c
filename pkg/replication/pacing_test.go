package replication

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestSchedulerYieldsToAFollowerThatDoesNotGain(t *testing.T) {
	const mib = 1 << 20
	synctest.Test(t, func(t *testing.T) {
		h := &Host{throttle: pace.NewLimiter(1000 * mib), scheduler: schedulerOf(nil), ctx: t.Context()}
		h.scheduler.Commits.Observe(time.Millisecond)
		go h.runScheduler()
		time.Sleep(time.Second)
		s := &stageSender{g: &Group{log: slog.New(slog.DiscardHandler), host: h}, throttle: h.throttle}

		s.keepUp(10*mib, time.Second)
		expect.That(s.throttle == h.throttle).Is(t, true)

		// The follower gets the scheduler's floor plus the log's rate.
		s.ease(2000*mib, 10*time.Second, 150*mib)
		s.keepUp(150*mib, time.Second)
		producersThrottled := s.g.pace.Load() != nil
		expect.That(producersThrottled, pace.Rate(s.throttle)).Is(t, false, 300*mib)
	})
}

func TestHostPacesUpkeepOnlyWhileProducersWrite(t *testing.T) {
	running(t, 1, func(t *testing.T, h *hosts) {
		s := h.up[1].scheduler
		s.Commits.Observe(time.Millisecond)
		pass(time.Second)
		equal(t, s.Light(), true)
		pass(3 * time.Second)
		equal(t, s.Light(), false)
	})
}
