package wal

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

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
