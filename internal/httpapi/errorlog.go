package httpapi

import (
	"context"
	"log"
	"log/slog"
	"net/http"
	"strings"
)

// errorLog takes the lines of net/http and promhttp. Both recover from panics, and report them
// only there.
type errorLog struct {
	logger *slog.Logger
	level  slog.Level // of the other lines
}

func newErrorLog(logger *slog.Logger, level slog.Level) *log.Logger {
	return log.New(errorLog{logger, level}, "", 0)
}

// Write implements io.Writer.
func (e errorLog) Write(p []byte) (int, error) {
	line := strings.TrimSuffix(string(p), "\n")
	if strings.Contains(line, ": panic serving ") || strings.Contains(line, "panic recovered") {
		e.logger.Error("BUG: an HTTP handler panicked", "panic", line)
	} else if !abandonedScrape(line) {
		e.logger.Log(context.Background(), e.level, line)
	}
	return len(p), nil
}

// abandonedScrape recognizes the line that promhttp repeats for each metric after the client has left, or
// has been told of a timeout.
func abandonedScrape(line string) bool {
	cause, ok := strings.CutPrefix(line, "error encoding and sending metric family: ")
	return ok && (cause == context.Canceled.Error() || cause == http.ErrHandlerTimeout.Error())
}
