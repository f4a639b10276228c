package manifest

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

func TestSinkEndsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := openOn(t, vfs.NewMem()), time.Now()
		expect.That(s.Group(1).Create(0, 1, 1, raft.Configuration{}, 1, nil)).Is(t, nil, expect.Error)
		kept, _ := begin(s, 1, 5, []byte("five"))
		cancelled, _ := begin(s, 1, 6, nil)
		expect.That(kept.Write(make([]byte, MaxPayload-3))).Is(t, 0, errTooLarge)
		expect.NoError(t, cancelled.Cancel(), kept.Close(), kept.Cancel(), cancelled.Close())
		expect.That(kept.Write(nil)).Is(t, 0, expect.Error)
		expect.That(time.Since(began), s.begun, s.put(1, raft.SnapshotMeta{ID: strings.Repeat("x", maxMeta)}, nil)).Is(t, "0s", 0, expect.Error)
		meta, _, err := s.Group(1).Open("1-5")
		expect.That(err, meta.Size).Is(t, nil, 4)
		expect.That(s.Group(1).Open("1-6")).Is(t, nil, nil, expect.Error)
		expect.That(s.Close(), s.Drop(1), s.Drop(2)).Is(t, nil, ErrClosed, ErrClosed)
		expect.That(s.Group(1).Open("1-5")).Is(t, nil, nil, ErrClosed)
	})
}

// Snapshots share a sync, unless a full disk has kept the log in the version without batches.
func TestSnapshotsShareASync(t *testing.T) {
	for full, syncs := range map[error]int{nil: 1, syscall.ENOSPC: 4} {
		synctest.Test(t, func(t *testing.T) {
			d := testdisk.New()
			oldLog(t, d)
			d.Break("^create", full)
			s, done := openOn(t, d), make(chan error)
			d.Count("")
			for g := range uint64(4) {
				sink, _ := begin(s, g, 9, []byte{byte(g)})
				time.AfterFunc(time.Duration(g+1)*(joinQuiet-1), func() { done <- sink.Close() })
			}
			expect.That(errors.Join(<-done, <-done, <-done, <-done), d.Count("^sync")).Is(t, nil, syncs)
			for g := range uint64(4) {
				check(t, s, g, 9, []byte{byte(g)})
			}
			d.Break("", nil)
			expect.NoError(t, s.rewriteLocked())
			check(t, openOn(t, d), 3, 9, []byte{3})
		})
	}
}

func TestRewriteWhenHalfIsSuperseded(t *testing.T) {
	d, large := testdisk.New(), make([]byte, rewriteFloor*3/5)
	s := openOn(t, d)
	rewrites := func(err error) int { expect.NoError(t, err); return d.Count("^create") }
	expect.That(rewrites(nil), rewrites(tryPut(s, 1, 1, large)), rewrites(tryPut(s, 2, 1, large)), s.Close()).Is(t, 1, 0, 0, nil)
	s = openOn(t, d)
	expect.That(rewrites(tryPut(s, 3, 1, nil)), rewrites(s.Drop(3)), rewrites(s.Drop(2)), rewrites(tryPut(s, 2, 1, large[1000:]))).Is(t, 0, 0, 1, 0)
	d.Break("^create", syscall.ENOSPC)
	expect.That(rewrites(s.Drop(1)), rewrites(s.Drop(2))).Is(t, 1, 0)
	d.Break("^syncdir", syscall.ENOSPC)
	expect.That(tryPut(s, 1, 2, large), s.Drop(9)).Is(t, syscall.ENOSPC, syscall.ENOSPC)
}
