package wal

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// cachedFS has no direct writes, and counts who asks for them.
type cachedFS struct {
	vfs.FS
	asked *atomic.Int32
}

type cachedFile struct {
	vfs.File
	asked *atomic.Int32
}

func (c cachedFS) Create(name string) (vfs.File, error) {
	f, err := c.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return cachedFile{f, c.asked}, nil
}

func (c cachedFile) Uncached(refused func(error)) {
	c.asked.Add(1)
	refused(vfs.ErrNoDirect)
}

// TestNoDirectWrites: the log asks for them for its files, and says once that there are none.
func TestNoDirectWrites(t *testing.T) {
	var (
		asked atomic.Int32
		said  bytes.Buffer
	)
	opts := small(cachedFS{newMem(t), &asked})
	opts.Logger = slog.New(slog.NewTextHandler(&said, nil))
	l := open(t, opts)
	until(t, "a second file", func() bool { return asked.Load() > 1 })
	must(t, l.Close())
	if n := strings.Count(said.String(), "uses the page cache"); n != 1 {
		t.Errorf("it was said %d times:\n%s", n, &said)
	}
}

func TestFillingRestsUnlessTheFileIsNeededSoon(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		file, err := vfs.NewFail(newMem(t), func(vfs.Op, string) error { time.Sleep(time.Millisecond); return nil }).Create("/data/f")
		must(t, err)
		scheduler := &iosched.Scheduler{}
		scheduler.Commits.Observe(time.Millisecond)
		go scheduler.Run(t.Context(), &Log{})
		time.Sleep(time.Second)
		scheduler.Upkeep(1 << 20) // uses up the time that it has saved
		f := func(l *Log, want string) {
			t.Helper()
			l.opened, l.opts.Scheduler = time.Now(), scheduler
			must(t, patientFile{file, l}.Preallocate(2*minBatch))
			equal(t, time.Since(l.opened), want)
			equal(t, time.Duration(l.progress.Load()), want)
		}
		fresh := []*logFile{{size: 9, end: 2}}
		f(&Log{patient: true, files: fresh}, "8.8125ms")
		f(&Log{patient: true, files: []*logFile{{size: 9, end: 4}}}, "2ms")
		f(&Log{patient: true, files: fresh, closed: true}, "2ms")
		f(&Log{patient: true, files: fresh, extra: 1}, "2ms")
		f(&Log{files: fresh}, "2ms")
	})
}
