package httpapi

import (
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// panicLog calls itself with each logged error about a panic.
type panicLog func(line ...any)

// Write implements io.Writer.
func (f panicLog) Write(p []byte) (int, error) {
	if line := string(p); strings.Contains(line, "panicked") {
		f(line)
	}
	return len(p), nil
}

func (f panicLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelError}))
}

func TestRecoveredPanicsAreErrors(t *testing.T) {
	var logged atomic.Int32
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "faulty"}, func() float64 { panic("in a collector") }))
	base := start(t, Options{
		Logger: panicLog(func(...any) { logged.Add(1) }).logger(), Gatherer: registry,
		ClusterJSON: func() any { panic("in a handler") },
	})
	for _, path := range []string{"/cluster.json", "/metrics"} {
		if resp, err := http.Get(base + path); err == nil {
			resp.Body.Close()
		}
		if logged.Swap(0) == 0 {
			t.Errorf("%s: no error was logged", path)
		}
	}
}
