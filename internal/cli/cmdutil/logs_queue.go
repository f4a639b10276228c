package cmdutil

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cli/logqueue"
)

const (
	logQueueBytes = 4 << 20
	// How long the process waits for the reader of its log when it ends.
	ExitFlushTimeout, DiskFailureFlushTimeout = 2 * time.Second, 100 * time.Millisecond
)

// logQueue is the way to standard error once the process has a logger.
var logQueue atomic.Pointer[logqueue.Writer]

// NewProcessLogger makes a logger that never waits for standard error, and does not end the
// process if that is closed.
func NewProcessLogger(level, format string) (*slog.Logger, error) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	logQueue.CompareAndSwap(nil, logqueue.New(os.Stderr, logQueueBytes, func(dropped uint64) []byte {
		var line bytes.Buffer
		if log, err := newLogger(&line, "warn", format); err == nil {
			log.Warn("log lines were dropped: standard error was not read", "lines", dropped)
		}
		return line.Bytes()
	}))
	return newLogger(logQueue.Load(), level, format)
}

// FlushLog ends the log with a line, if one is given, and waits a while for the log to be written.
func FlushLog(patience time.Duration, words ...any) { FlushLogTo(os.Stderr, patience, words...) }

// FlushLogTo is FlushLog with the writer that gets the line if the process has no logger.
func FlushLogTo(stderr io.Writer, patience time.Duration, words ...any) {
	q := logQueue.Load()
	switch {
	case len(words) == 0:
	case q == nil:
		fmt.Fprintln(stderr, words...)
	default:
		q.End(fmt.Appendln(nil, words...))
	}
	if q != nil {
		q.Flush(patience)
		logQueue.CompareAndSwap(q, nil)
	}
}

func droppedLines() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "raftsman_log_dropped_total", Help: "Lines of the process's log that were dropped because standard error did not take them."},
		func() float64 {
			if q := logQueue.Load(); q != nil {
				return float64(q.Dropped())
			}
			return 0
		})
}
