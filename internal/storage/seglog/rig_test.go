package seglog

import (
	"bytes"
	"math"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

// rig is a log whose batches have 100 bytes and one record, four to a segment. The timestamp is the
// offset plus 100, and the keys repeat after six records.
type rig struct {
	*Log
	t              *testing.T
	disk           *testdisk.Disk
	opts           Options
	fatal, corrupt atomic.Int32 // calls of OnFatal and OnDamage
}

// newRig returns a log that was opened with n batches in its files.
func newRig(t *testing.T, n int) *rig { return rigOn(t, testdisk.New(), n) }

func rigOn(t *testing.T, d *testdisk.Disk, n int) *rig {
	r := &rig{t: t, disk: d}
	t.Cleanup(func() { expect.That(d.OpenFiles()).Is(t, 0) })
	r.opts = Options{FS: d, Dir: "log", SegmentBytes: 400, IndexInterval: 200,
		Writer:  testWriter(t, WriterOptions{TailBytes: 256 << 10, ChunkBytes: 64 << 10, IdleAfter: time.Hour}),
		OnFatal: func(error) { r.fatal.Add(1) }, OnDamage: func(int64, *DamageError) { r.corrupt.Add(1) }}
	r.Log = mustOpen(t, r.opts, State{})
	r.add(n)
	volume, err := d.Mem.Volume(".")
	expect.NoError(t, err, r.SyncTo(r.State()), volume.Sync()) // keeps the indexes too
	r.restart()
	return r
}

// rigBytes returns the batches of the offsets [from, to), as they are stored.
func rigBytes(t *testing.T, from, to int64) (p []byte) {
	for at := from; at < to; at++ {
		b := encode(t, 0, []rec{{Timestamp: 100 + at, Key: []byte{byte(at % 6)}, Value: make([]byte, 28)}})
		b.SetBaseOffset(at)
		b.SetLeaderEpoch(1)
		p = append(p, b...)
	}
	return p
}

func (r *rig) add(n int) {
	for range n {
		_, next := r.Offsets()
		expect.NoError(r.t, r.Append(rigBytes(r.t, next, next+1), next, 1))
	}
}

// restart syncs the log, and opens it after a power loss.
func (r *rig) restart() {
	r.t.Helper()
	st := r.State()
	expect.NoError(r.t, r.SyncTo(st))
	r.crash(st)
}

func (r *rig) crash(st State) {
	r.t.Helper()
	expect.NoError(r.t, r.Close())
	r.disk.Mem.Crash(nil)
	r.Log = mustOpen(r.t, r.opts, st)
	r.disk.Count("")
}

// edit changes a file of the log, durably.
func (r *rig) edit(name string, change func([]byte) []byte) {
	name = vfs.Join(r.dir, name)
	expect.NoError(r.t, vfs.WriteFileAtomic(r.disk.Mem, name, change(readFileOf(r.t, r.disk.Mem, name))))
	r.w.forgetAll(r.Log)
}

func setByte(at int, to byte) func([]byte) []byte {
	return func(p []byte) []byte { p[at] = to; return p }
}

func cutTo(n int) func([]byte) []byte { return func(p []byte) []byte { return p[:n] } }

// holds checks that the log has exactly the offsets [from, to).
func (r *rig) holds(from, to int64) {
	r.t.Helper()
	var got []byte
	for at := r.Start(); at < to; {
		d, err := r.Read(at, 1000, true, math.MaxInt64)
		expect.That(d.Next() > at, err).Is(r.t, true, nil)
		at, got = d.Next(), append(got, flat(d)...)
	}
	expect.That(r.State().Next, bytes.Equal(got, rigBytes(r.t, from, to))).Is(r.t, to, true)
}

// files returns the names in a directory that have a suffix, without it and without leading zeros.
func (r *rig) files(dir, suffix string) (short []string) {
	names, _ := r.disk.Mem.List(dir)
	for _, name := range names {
		if name, ok := strings.CutSuffix(name, suffix); ok {
			short = append(short, leadingZeros.ReplaceAllString(name, "$1"))
		}
	}
	return short
}

var leadingZeros = regexp.MustCompile(`\b0+(\d)`)

func errOf[T any](_ T, err error) error { return err }
