package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"
)

const (
	retryEvery = time.Second
	// stallTimeout is how long a write may take before the destination counts as unwritable.
	stallTimeout = 10 * time.Second
)

var errStalled = fmt.Errorf("a write has not returned for %v", stallTimeout)

// Err says why the log cannot be written now, or is nil.
func (l *Log) Err() error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.busySince.IsZero() && time.Since(l.busySince) >= stallTimeout {
		return errStalled
	}
	return cmp.Or(l.writeErr, l.fileErr)
}

// Run writes events until ctx ends, and then those that are queued. While the destination fails,
// events stay in their queues.
func (l *Log) Run(ctx context.Context) {
	window, retry := time.NewTicker(repeatWindow), time.NewTicker(retryEvery)
	defer window.Stop()
	defer retry.Stop()
	for l.retry(); ctx.Err() == nil; {
		changes, ofGroups, others, summary := l.changes, l.ofGroups, l.others, window.C
		if len(l.unwritten) > 0 {
			changes, ofGroups, others, summary = nil, nil, nil, nil
		}
		select {
		case one := <-changes:
			l.write(one)
		case one := <-ofGroups:
			l.write(one)
		case one := <-others:
			l.write(one)
		case <-summary:
			l.summarize()
		case <-retry.C:
			l.retry()
		case <-ctx.Done():
		}
	}
	l.retry()
	for _, queue := range []chan line{l.changes, l.ofGroups, l.others} {
		for len(queue) > 0 {
			l.write(<-queue)
		}
	}
	if l.summarize(); len(l.unwritten) > 0 {
		l.dropped.Add(1)
	}
}

func (l *Log) write(one line) {
	text, err := json.Marshal(one)
	if err != nil || len(l.unwritten) > 0 {
		l.dropped.Add(1)
		return
	}
	l.unwritten = append(text, '\n')
	l.attempt(&l.writeErr, l.flush)
}

func (l *Log) flush() error {
	n, err := l.out.Write(l.unwritten)
	if l.unwritten = l.unwritten[max(n, 0):]; err == nil {
		l.unwritten = nil
	}
	return err
}

func (l *Log) retry() {
	if f, ok := l.out.(*file); ok {
		l.attempt(&l.fileErr, f.maintain)
	}
	if len(l.unwritten) > 0 {
		l.attempt(&l.writeErr, l.flush)
	}
}

// attempt runs an operation on the destination, and keeps its result for Err.
func (l *Log) attempt(result *error, operation func() error) {
	l.mu.Lock()
	l.busySince = time.Now()
	l.mu.Unlock()
	err := operation()
	l.mu.Lock()
	worked := l.writeErr == nil && l.fileErr == nil
	l.busySince, *result = time.Time{}, err
	l.mu.Unlock()
	if worked && err != nil {
		l.log.Error("cannot write the audit log; retrying", "do", "check --audit-log and its disk", "err", err)
	}
}

func (l *Log) summarize() {
	l.mu.Lock()
	repeats := l.repeats
	l.repeats = make(map[Event]int)
	l.mu.Unlock()
	for e, n := range repeats {
		if n > 0 {
			l.write(line{Time: l.now().UTC(), Event: e, Repeats: n})
		}
	}
}
