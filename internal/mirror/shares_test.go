package mirror_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// progress has an x for each finished offset of a/0, and an r for each mark of a redrive.
func progress(marks string) kadm.Offset {
	g := new(share.Group)
	for i := range int64(len(marks)) {
		if marks[i] == 'x' {
			g = g.With(0, share.Ranges{{First: i, End: i + 1, Status: share.Done}})
		} else if marks[i] == 'r' {
			g.Redrives.Marks = append(g.Redrives.Marks, uint64(i))
		}
	}
	return kadm.Offset{At: g.Start, Metadata: string(g.Finished())}
}

func TestAcknowledgementsFollow(t *testing.T) {
	d := startDrill(t)
	a, b := d.primary, d.standby
	for range 5 {
		d.works()
	}
	set := func(s *site, marks string) {
		t.Helper()
		testwait.For(t, "the reset", func() error {
			return clientutil.SetShareOffsets(t.Context(), s.Client(), "q", kadm.Offsets{"a": {0: progress(marks)}})
		})
	}
	await := func(s *site, marks string) {
		t.Helper()
		client := s.Client()
		testwait.True(t, marks, func() bool {
			return clientutil.ShareProgress(t.Context(), client, []string{"q"})["q"].At["a"][0].Metadata == progress(marks).Metadata
		})
	}
	for _, marks := range []string{"x.x...", "x.xxx.", "x.x.x.", "x.x.x.r", "x....."} { // some reopen offsets, like a redrive
		set(a, marks)
		await(b, marks)
	}

	// The standby keeps its own work until the source has done it too.
	set(b, "x....x")
	for _, start := range []string{"xx...", "xxx.."} {
		set(a, start+".")
		await(b, start+"x")
	}
	for _, marks := range []string{"xxx.xx", "xxx.x."} {
		set(a, marks)
		await(b, marks)
	}

	set(a, ".x.x.xrr")
	d.run("", "<nil>")
	await(b, ".x.x.xrr")
	await(a, ".x.x.xrr")
}
