package testcluster

import (
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
)

// keptLines is how many of the last log lines a failed test prints.
const keptLines = 400

// Logger returns a logger whose last lines are printed if the test fails. A message about a
// recovered panic fails the test. See simtest.Logger for RAFTSMAN_TEST_LOG.
func Logger(t testing.TB) *slog.Logger {
	buffer := &logBuffer{}
	t.Cleanup(func() { buffer.report(t) })
	return simtest.Logger(buffer)
}

// logBuffer takes one line in each Write.
type logBuffer struct {
	mu       sync.Mutex
	lines    []string
	panicked string // the first such line
}

func (b *logBuffer) Write(p []byte) (int, error) {
	line := string(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.panicked == "" {
		b.panicked = harness.FindPanic(line)
	}
	if b.lines = append(b.lines, line); len(b.lines) > keptLines {
		b.lines = b.lines[1:]
	}
	return len(p), nil
}

func (b *logBuffer) report(t testing.TB) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.panicked != "" {
		t.Errorf("recovered panic: %s", b.panicked)
	}
	if t.Failed() && len(b.lines) > 0 {
		t.Logf("the last %d log lines:\n%s", len(b.lines), strings.Join(b.lines, ""))
	}
}
