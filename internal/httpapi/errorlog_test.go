package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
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

func TestAbandonedScrapeIsNotLogged(t *testing.T) {
	f := func(cancelled bool, header, value string) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			registry, abandoned := prometheus.NewRegistry(), make(chan struct{})
			registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "slow"}, func() float64 {
				if cancelled {
					cancel()
				}
				<-abandoned
				return 1
			}))
			var logged strings.Builder
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil)
			r.Header.Set(header, value)
			opts := Options{Clients: fair.NewTable(), Gatherer: registry, Logger: slog.New(slog.NewTextHandler(&logged, nil))}
			owner.Watch(opts.Clients, nil, scrapes(opts)).ServeHTTP(w, r)
			close(abandoned)
			synctest.Wait()
			if w.Code != http.StatusServiceUnavailable || logged.Len() > 0 {
				t.Errorf("cancelled %t, %s: status %d, logged %q", cancelled, value, w.Code, &logged)
			}
		})
	}
	for _, cancelled := range []bool{true, false} {
		f(cancelled, "Accept", "text/plain")
		f(cancelled, "Accept", "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited")
		f(cancelled, "Accept-Encoding", "gzip")
	}
	if abandonedScrape("error encoding and sending metric family: MetricFamily has no name") {
		t.Error("an invalid metric is not logged")
	}
}
