package testcluster

import (
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// keptLines is how many of the last log lines a failed test prints.
const keptLines = 400

var panicMessage = regexp.MustCompile(`level=\S+ msg=("[^"]*|\S*)panic`)

// Logger returns a logger whose last lines are printed if the test fails. A message about a
// recovered panic fails the test. With RAFTSMAN_TEST_LOG=1 or =debug, all lines go to standard
// error at once.
func Logger(t testing.TB) *slog.Logger {
	mode, level := os.Getenv("RAFTSMAN_TEST_LOG"), slog.LevelInfo
	if mode == "debug" {
		level = slog.LevelDebug
	}
	buffer := &logBuffer{echo: mode != ""}
	t.Cleanup(func() { buffer.report(t) })
	return slog.New(slog.NewTextHandler(buffer, &slog.HandlerOptions{Level: level}))
}

// logBuffer takes one line in each Write.
type logBuffer struct {
	echo bool

	mu       sync.Mutex
	lines    []string
	panicked string // the first such line
}

func (b *logBuffer) Write(p []byte) (int, error) {
	line := string(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.panicked == "" && strings.Contains(line, "panic") && panicMessage.MatchString(line) {
		b.panicked = line
	}
	if b.echo {
		return os.Stderr.Write(p)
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
