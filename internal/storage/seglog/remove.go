package seglog

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

// removeFile removes a file of an obsolete segment. The node retries after a failure.
func (l *Log) removeFile(name string) error {
	if err := removeFile(l.fs, name); err != nil {
		jobs.SegmentRemoval.Report(l.board, name, jobs.Failure{Err: err, Retry: func() error { return l.removeWhileOpen(name) }})
		return fmt.Errorf("remove obsolete segment: %w", err)
	}
	return nil
}

// removeWhileOpen does nothing after Close, because the next log in the directory may use the name again.
func (l *Log) removeWhileOpen(name string) error {
	l.mu.Lock()
	if l.closed() {
		l.mu.Unlock()
		return nil
	}
	l.removals.Add(1)
	l.mu.Unlock()
	defer l.removals.Done()
	return removeFile(l.fs, name)
}
