package copier_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestTimeBehindTheSource(t *testing.T) {
	t.Parallel()
	var days atomic.Int64 // delete.retention.ms is one day
	s := startScene(t, "compacted", testcluster.Start(t, 1, func(cfg *node.Config) {
		cfg.Clock = func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
	}))

	// Idle time does not count, even for the next leader.
	days.Add(2)
	s.awaitFetches()
	s.target.Stop(1)
	s.change(func(l *sourceLog) { l.end++; l.add("e") })
	s.target.Restart(1)
	s.await(report.Copying, 0, 6, "")
	s.awaitFetches()

	// Reaching the source's end of two days ago leaves the mirror two days behind.
	s.change(func(l *sourceLog) { l.crowded = true; l.add("f") })
	s.awaitLag(1)
	days.Add(2)
	s.change(func(l *sourceLog) { l.servedBelow = l.end; l.end++ })
	s.await(report.Copying, 0, 7, "")
	s.awaitFetches()

	// So does a gateway's high watermark of -1.
	s.change(func(l *sourceLog) { l.unsettled = l.end + 1 })
	s.awaitFetches()
	s.change(func(l *sourceLog) { l.crowded, l.unsettled = false, 0; l.add("g") })
	s.await(report.Halted, 0, 7, "compacted offset 7")
}

func TestTimeBehindAfterAClockWasAhead(t *testing.T) {
	t.Parallel()
	var days atomic.Int64 // delete.retention.ms is one day
	days.Store(3)
	s := startScene(t, "compacted", testcluster.Start(t, 1, func(cfg *node.Config) {
		cfg.Clock = func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
	}))
	s.awaitFetches()
	days.Store(0)
	s.awaitFetches()
	s.change(func(l *sourceLog) { l.crowded = true; l.add("e") })
	s.awaitLag(1)
	s.follows(func(l *sourceLog) { l.crowded = false; l.end++; l.add("f") })

	// The next leader could not tell that the first stamp was wrong.
	s.target.Stop(1)
	days.Store(3)
	s.change(func(l *sourceLog) { l.end++; l.add("g") })
	s.target.Restart(1)
	s.await(report.Halted, 0, 7, "compacted offset 7")
}

type fillableDisk struct {
	vfs.FS
	full atomic.Bool
}

func (d *fillableDisk) Free(string) (uint64, error) {
	if d.full.Load() {
		return 1 << 29, nil
	}
	return 1 << 40, nil
}

func TestFullDiskFollowsOnlyTheLogStart(t *testing.T) {
	t.Parallel()
	disk := &fillableDisk{FS: vfs.OS}
	s := startScene(t, "full", testcluster.Start(t, 1, func(cfg *node.Config) { cfg.FS, cfg.MinFreeDisk = disk, 1<<30 }))
	disk.full.Store(true)
	var p report.Partition
	testwait.True(t, "the full disk to stop the copy", func() bool {
		p, _ = s.status()
		s.change(func(l *sourceLog) {
			if p.End == l.end { // otherwise an earlier record could be committed after the stall is reported
				l.add("e")
			}
		})
		return strings.Contains(p.Reason, "the leader's disk is full")
	})
	s.change(func(l *sourceLog) { l.start = 2 })
	s.await(report.Stalled, 2, p.End, "the leader's disk is full")
	disk.full.Store(false)
	s.follows(func(l *sourceLog) { l.add("f") })
}
