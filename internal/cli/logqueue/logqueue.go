// Package logqueue keeps a process from waiting for the reader of its log.
package logqueue

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// Writer passes lines on to another writer in the background. Lines that do not fit its
// queue, and those that the other writer refuses, are dropped and counted.
type Writer struct {
	to      io.Writer
	limit   int
	notice  func(dropped uint64) []byte
	dropped atomic.Uint64

	mu      sync.Mutex
	lines   [][]byte
	bytes   int
	gap     uint64        // lines dropped since the last one that was queued
	drained chan struct{} // closed when the goroutine that writes has ended; nil: none runs
	ended   bool          // the last line is queued
}

// New returns a Writer that queues up to limit bytes. notice makes the line that stands for
// dropped ones.
func New(to io.Writer, limit int, notice func(dropped uint64) []byte) *Writer {
	return &Writer{to: to, limit: limit, notice: notice}
}

// Write queues one line. It never blocks or fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.ended:
	case w.bytes > 0 && w.bytes+len(line) > w.limit:
		w.gap++
		w.dropped.Add(1)
	default:
		w.sendLocked(line)
	}
	return len(line), nil
}

// End queues the line that says why the process ends, even if the queue is full. Later
// lines are discarded, so that it is the last line of the log.
func (w *Writer) End(line []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.ended {
		w.ended = true
		w.sendLocked(line)
	}
}

func (w *Writer) sendLocked(line []byte) {
	w.closeGapLocked()
	w.queueLocked(append([]byte(nil), line...))
	if w.drained == nil {
		w.drained = make(chan struct{})
		go w.drain()
	}
}

func (w *Writer) closeGapLocked() {
	if w.gap > 0 {
		w.queueLocked(w.notice(w.gap))
		w.gap = 0
	}
}

func (w *Writer) queueLocked(line []byte) {
	w.lines, w.bytes = append(w.lines, line), w.bytes+len(line)
}

// drain writes until the queue is empty.
func (w *Writer) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.lines) > 0 {
		line := w.lines[0]
		w.lines[0], w.lines = nil, w.lines[1:]
		w.mu.Unlock()
		if _, err := w.to.Write(line); err != nil {
			w.dropped.Add(1)
		}
		w.mu.Lock()
		if w.bytes -= len(line); len(w.lines) == 0 {
			w.closeGapLocked()
		}
	}
	close(w.drained)
	w.drained = nil
}

// Dropped is the number of lines that were lost.
func (w *Writer) Dropped() uint64 { return w.dropped.Load() }

// Flush waits until the queue is empty, but no longer than limit. After End and half of that time, it
// drops the lines before the last one, so that a slow reader still learns why the process ends.
func (w *Writer) Flush(limit time.Duration) {
	w.await(limit / 2)
	w.mu.Lock()
	if last := len(w.lines) - 1; w.ended && last > 0 {
		w.dropped.Add(uint64(last))
		w.lines = [][]byte{append(w.notice(uint64(last)), w.lines[last]...)}
	}
	w.mu.Unlock()
	w.await(limit / 2)
}

func (w *Writer) await(limit time.Duration) {
	w.mu.Lock()
	drained := w.drained
	w.mu.Unlock()
	if drained == nil {
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-drained:
	case <-timer.C:
	}
}
