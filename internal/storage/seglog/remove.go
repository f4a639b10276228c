package seglog

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/raftsman/raftsman/internal/jobs"
)

// removeFile removes a file of an obsolete segment, or leaves it to retryRemovals.
func (l *Log) removeFile(name string) error {
	err := l.fs.Remove(name)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unremoved = append(l.unremoved, name)
	jobs.SegmentRemoval.NoteWhile(l.logger, l, err, func() bool { return !l.closed() })
	return fmt.Errorf("remove obsolete segment: %w", err)
}

// retryRemovals stops at the first failure, which health reports. An open log never uses a name twice.
func (l *Log) retryRemovals() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for err := error(nil); err == nil && len(l.unremoved) > 0 && !l.closed(); {
		name := l.unremoved[0]
		l.unremoved = l.unremoved[1:]
		l.removals.Add(1)
		l.mu.Unlock()
		err = l.removeFile(name)
		l.removals.Done()
		if l.mu.Lock(); len(l.unremoved) == 0 {
			jobs.SegmentRemoval.Note(l.logger, l, nil)
		}
	}
}
