package output

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync/atomic"
	"time"
)

var errBlocked = errors.New("interrupted while the output was blocked")

// Interruptible returns a writer that abandons a write that stays blocked for a second after ctx has ended.
// All later writes fail at once.
func Interruptible(ctx context.Context, w io.Writer) io.Writer {
	return &interruptible{w: w, interrupt: ctx.Done()}
}

type interruptible struct {
	w         io.Writer
	interrupt <-chan struct{}
	abandoned atomic.Bool
}

func (i *interruptible) Write(b []byte) (int, error) {
	if i.abandoned.Load() {
		return 0, errBlocked
	}
	var n int
	own, written := bytes.Clone(b), make(chan error, 1) // an abandoned write outlives the call
	go func() {
		var err error
		n, err = i.w.Write(own)
		written <- err
	}()
	var late <-chan time.Time
	for interrupt := i.interrupt; ; {
		select {
		case err := <-written:
			return n, err
		case <-interrupt:
			interrupt, late = nil, time.After(time.Second)
		case <-late:
			i.abandoned.Store(true)
			return 0, errBlocked
		}
	}
}

// SamePipe reports whether two writers are one pipe, as after 2>&1.
func SamePipe(a, b io.Writer) bool {
	stat := func(w io.Writer) os.FileInfo {
		f, _ := w.(*os.File)
		info, _ := f.Stat() // nil for any other writer
		return info
	}
	first := stat(a)
	return os.SameFile(first, stat(b)) && first.Mode()&os.ModeNamedPipe != 0
}
