package seglog

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// durableLog returns a log of n records with one value. Their timestamps are 100 above their offsets.
func durableLog(t *testing.T, opts Options, n int64, value string) *Log {
	t.Helper()
	l := mustOpen(t, opts, State{})
	for at := range n {
		if err := l.Append(encode(t, 0, []rec{{Timestamp: 100 + at, Value: []byte(value)}}), at, 1); err != nil {
			t.Fatal(err)
		}
	}
	if err := SyncAll([]Goal{{Log: l, State: l.State()}}); err != nil {
		t.Fatal(err)
	}
	return l
}

func smallSegments(t *testing.T) Options {
	return Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 1000}
}

func TestStageEnd(t *testing.T) {
	leader := durableLog(t, smallSegments(t), 5, "a").Pin()
	defer leader.Close()
	want := leader.State()
	for name, c := range map[string]struct {
		records        int64
		value          string
		sealed, covers bool
	}{
		"behind": {3, "a", false, true}, "equal": {5, "a", false, true}, "ahead": {6, "a", false, false}, "empty": {0, "a", false, false},
		"sealed": {3, "a", true, false}, "behind with other bytes": {3, "b", false, false}, "equal with other bytes": {5, "b", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			opts := smallSegments(t)
			l := durableLog(t, opts, c.records, c.value)
			if c.sealed {
				roll(l)
			}
			pin, missing := l.Pin(), want.Segments[0].Bytes-l.Size()
			fetch := func(base int64, b []byte, off int64) (int, error) {
				missing -= int64(len(b))
				return leader.ReadAt(base, b, off)
			}
			if err := errors.Join(pin.StageEnd(want, fetch, StageBytes), pin.StageEnd(want, fetch, StageBytes)); err != nil || pin.Covers(want) != c.covers || c.covers && missing != 0 {
				t.Fatalf("covers %t, with %d bytes left to fetch: %v", pin.Covers(want), missing, err)
			}
			if c.covers {
				sameFiles(t, opts.FS.(*vfs.Mem).Image(nil), opts.Dir, leader)
			}
		})
	}
}

// Preloaded segments are not fetched again, and completing one leaves the original as it was.
func TestPreload(t *testing.T) {
	opts := smallSegments(t)
	old, leader := durableLog(t, opts, 20, "a"), durableLog(t, smallSegments(t), 40, "a")
	pin, missing := leader.Pin(), leader.Size()-old.Size()
	defer pin.Close()
	for range 2 {
		if err := Preload(opts.FS, opts.Dir, "p/staged", old.State(), pin.State()); err != nil {
			t.Fatal(err)
		}
	}
	err := opts.Writer.Stage(opts.FS, "p/staged", pin.State(), nil, func(base int64, b []byte, off int64) (int, error) {
		missing -= int64(len(b))
		return pin.ReadAt(base, b, off)
	}, func(_, _ int64) {}, StageBytes)
	if err != nil || missing != 0 {
		t.Fatalf("fetched %d bytes too many: %v", -missing, err)
	}
	sameFiles(t, opts.FS, "p/staged", pin)
	for _, info := range old.State().Segments {
		if got := len(readFileOf(t, opts.FS, vfs.Join(opts.Dir, info.FileName()))); int64(got) != info.Bytes {
			t.Errorf("the original of %+v has %d bytes", info, got)
		}
	}
}

func TestPreloadSkipsWhatDoesNotFit(t *testing.T) {
	r := newRig(t, 14)
	want := State{Segments: r.State().Segments[1:]}
	want.Segments[0].Generation++
	r.edit(logName(8), cutTo(300))
	expect.That(Preload(r.disk, "log", "staged", r.State(), want), r.files("staged", ".log")).Is(t, nil, "[12]")
}
