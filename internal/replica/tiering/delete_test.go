package tiering

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestUploadsDoNotWaitForDeletions(t *testing.T) {
	f := func(name string, deletions hook) {
		t.Run(name, func(t *testing.T) {
			withRig(t, func(t *testing.T, r *rig) {
				r.produce(21, 150)
				r.settle()
				r.store.set("a", only("delete", deletions))
				r.deleteRecords(32)
				r.await("a deletion", func() bool { return r.store.count("delete") > 0 })
				r.produce(20, 150)
				time.Sleep(5 * time.Second)
				prints(t, 80, 80)(r.state().End(), r.state().Local)
			})
		})
	}
	f("slow", latency(time.Minute))
	f("hanging", hang)
	f("failing", outage)
}

func TestSlowDeletionIsRecordedWhileUploadsContinueItsRun(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(21, 150)
		r.settle()
		r.store.set("a", only("delete", latency(5*time.Second+time.Microsecond)))
		r.deleteRecords(32)
		for range 15 {
			r.produce(4, 150)
			time.Sleep(time.Second)
		}
		prints(t, 40, 8)(r.state().Runs[0].Oldest.Next, r.store.count("delete"))
		r.settle()
		r.checkObjects()
		r.readAll(1 << 20)
	})
}

func TestRetentionGoesOnWhileDeletionsFail(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var abandoned atomic.Bool
		r.store.set("a", func(_ context.Context, op, name string, do func() error) error {
			if op == "put" && strings.HasSuffix(name, ".log") && !abandoned.Swap(true) {
				return errOutage
			}
			if op == "delete" {
				time.Sleep(2 * time.Second)
				return errOutage
			}
			return do()
		})
		const batchesPerSecond, offsetsPerSecond, keptSeconds = 4, 8, 43
		r.configure(func(s *partition.Settings) { s.RetentionBytes = 40_000 })
		// Retention is applied between two attempts, unless an upload has just continued the run.
		for second := range 400 {
			r.produce(batchesPerSecond, 150)
			time.Sleep(time.Second)
			s := r.state()
			if second >= 200 && s.End()-s.Start <= (keptSeconds+5)*offsetsPerSecond {
				return
			}
		}
		t.Errorf("offsets %d to %d are readable", r.state().Start, r.state().End())
	})
}

func TestFailedDeletionEndsItsBatch(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const segments, failsAfter = 3 * deletesAtOnce, time.Minute
		r.produce(4*segments+5, 150)
		r.settle()
		r.store.set("a", only("delete", func(context.Context, string, string, func() error) error {
			time.Sleep(failsAfter)
			return errOutage
		}))
		r.deleteRecords(8 * segments)
		r.await("a deletion", func() bool { return r.store.count("delete") > 0 })
		time.Sleep(failsAfter + retryMin/4)
		prints(t, deletesAtOnce)(r.store.count("delete"))
	})
}
