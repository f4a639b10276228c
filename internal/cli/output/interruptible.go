package output

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"sync"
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

// SecondInterrupt returns a context that ends when an interrupt is repeated. Those that arrive together count
// as one, because timeout(1) signals both the process and its group.
func SecondInterrupt(interrupts <-chan os.Signal) (_ context.Context, stop func()) {
	const together = 200 * time.Millisecond
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for first := (time.Time{}); ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-interrupts:
				if first.IsZero() {
					first = time.Now()
				} else if time.Since(first) > together {
					cancel()
				}
			}
		}
	})
	return ctx, func() { cancel(); wg.Wait() }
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
