package clustercmd

import (
	"testing"

	"github.com/raftsman/raftsman/internal/admin"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestTakeoverIsReportedByItsResult(t *testing.T) {
	f := func(start, end int64) (taken bool, missing int, problem bool) {
		u := admin.UploadedRecords{First: 10, End: 20, TakenOver: true, Missing: [][2]int64{{0, 10}}}
		correctTakeover(&u, admin.SurvivorState{LogStart: start, HighWatermark: end})
		return u.TakenOver, len(u.Missing), u.Problem != ""
	}
	expect.That(f(10, 20)).Is(t, true, 1, false)
	expect.That(f(0, 19)).Is(t, false, 0, true)
	expect.That(f(0, 25)).Is(t, false, 0, false)
}
