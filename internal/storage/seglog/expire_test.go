package seglog

import (
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// TestRemoveExpired: segments go without a write, and the last manifest still opens and replays to the same state.
func TestRemoveExpired(t *testing.T) {
	for name, canCreate := range map[string]bool{"empty marker": true, "renamed index": false} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			write := func(l *Log, from, to int64) State {
				for i := from; i < to; i++ {
					check(l.Append(encode(t, 0, []rec{{Value: make([]byte, 900)}}), i, 0))
				}
				check(l.SyncTo(l.State()))
				return l.State()
			}
			mem := vfs.NewMem()
			var full atomic.Bool
			opts := Options{Dir: "d", Writer: tinyWriter(t), SegmentBytes: 10 << 10, FS: vfs.NewFail(mem, func(op vfs.Op, _ string) error {
				if full.Load() && (op == vfs.OpWrite || op == vfs.OpCreate && !canCreate) {
					return syscall.ENOSPC
				}
				return nil
			})}
			l := mustOpen(t, opts, State{})
			manifest := write(l, 0, 35) // ten records to a segment
			check(l.RemoveObsolete(manifest))
			write(l, 35, 55)
			full.Store(true)
			for _, step := range []struct{ committed, start, freed int64 }{{5, 0, 0}, {15, 15, 1}, {99, 30, 2}} {
				before := mem.Used()
				check(l.RemoveExpired(0, step.committed))
				if freed := (before - mem.Used()) / manifest.Segments[0].Bytes; l.Start() != step.start || freed != step.freed {
					t.Fatalf("start %d and %d segments freed, want %+v", l.Start(), freed, step)
				}
			}
			want := l.State()
			full.Store(false)
			check(l.Close())
			check(Clone(mem, "d", "clone", manifest))
			for _, opts.Dir = range []string{"d", "clone"} {
				l = mustOpen(t, opts, manifest)
				if got := write(l, 35, 55); !reflect.DeepEqual(got, want) {
					t.Errorf("%s replays to %+v, want %+v", opts.Dir, got, want)
				}
				check(l.RemoveObsolete(want))
				if left, err := readStartMarkers(mem, opts.Dir); len(left) > 0 || err != nil {
					t.Errorf("%s has the markers %v after a newer manifest: %v", opts.Dir, left, err)
				}
			}
		})
	}
}

// TestStartMarkerOutlivesOlderManifests: the marker is synced before a segment goes, and stays while the
// newest manifest names a removed segment.
func TestStartMarkerOutlivesOlderManifests(t *testing.T) {
	var unsynced atomic.Bool
	opts := Options{Dir: "d", Writer: tinyWriter(t), SegmentBytes: 10 << 10, FS: vfs.NewFail(vfs.NewMem(), func(op vfs.Op, name string) error {
		switch {
		case op == vfs.OpCreate && strings.HasSuffix(name, startSuffix):
			unsynced.Store(true)
		case op == vfs.OpSyncDir:
			unsynced.Store(false)
		case op == vfs.OpRemove && unsynced.Load():
			t.Errorf("%s is removed before the marker is durable", name)
		}
		return nil
	})}
	l := mustOpen(t, opts, State{})
	for i := range int64(35) {
		if err := l.Append(encode(t, 0, []rec{{Value: make([]byte, 900)}}), i, 0); err != nil {
			t.Fatal(err)
		}
	}
	manifest := l.State()
	if err := errors.Join(l.SyncTo(manifest), l.RemoveObsolete(manifest), l.RemoveExpired(0, 20), l.RemoveObsolete(manifest), l.Close()); err != nil {
		t.Fatal(err)
	}
	if start := mustOpen(t, opts, manifest).Start(); start != 20 {
		t.Errorf("the log starts at %d, want 20", start)
	}
}
