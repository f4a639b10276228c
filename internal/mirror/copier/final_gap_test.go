package copier_test

import (
	"testing"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
)

func TestTruncationInsideFinalGap(t *testing.T) {
	t.Parallel()
	s := startScene(t, "compacted", testcluster.Start(t, 1, nil))
	s.follows(func(l *sourceLog) { l.epoch, l.end = l.epoch+1, 6 })

	// A new leader that has not compacted the gap yet has not diverged.
	s.follows(func(l *sourceLog) { l.end = 4; l.add("e", "f"); l.epoch++; l.add("g") })

	s.follows(func(l *sourceLog) { l.end = 10 })
	s.change(func(l *sourceLog) { l.epoch++; l.truncate(9); l.add("x"); l.add("z") })
	s.await(report.Halted, 0, 10, "truncated to offset 9")
}
