package simtest

import (
	"bytes"
	"io"
	"log/slog"
	"os"
)

const logVariable = "RAFTSMAN_TEST_LOG"

// logMode is read before a test can clear the environment.
var logMode = os.Getenv(logVariable)

// Logger returns a logger that writes each line above the debug level to w, in one call. With
// RAFTSMAN_TEST_LOG=1 those lines also go to standard error, and with RAFTSMAN_TEST_LOG=debug all do.
//
// The variable does not change a simulation. There every line is formatted, printed or not, because
// formatting takes locks and so affects the order of goroutines.
func Logger(w io.Writer) *slog.Logger {
	f, level := logFilter{w, logMode}, slog.LevelInfo
	if active || f.mode == "debug" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: level}))
}

type logFilter struct {
	next io.Writer
	mode string
}

func (f logFilter) Write(line []byte) (int, error) {
	_, afterTime, _ := bytes.Cut(line, []byte(" "))
	debug := bytes.HasPrefix(afterTime, []byte("level=DEBUG"))
	if f.mode == "debug" || f.mode != "" && !debug {
		os.Stderr.Write(line)
	}
	if debug {
		return len(line), nil
	}
	return f.next.Write(line)
}
