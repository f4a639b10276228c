package httpapi

import (
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
)

// metrics of requests. path is the pattern that took one, never what a client
// wrote, so there are no more values than patterns.
type metrics struct {
	registered metricset.Set
	seconds    *prometheus.HistogramVec
	requests   *prometheus.CounterVec
	log        *slog.Logger // of each request; nil: none
}

func newMetrics(r prometheus.Registerer, log *slog.Logger) (*metrics, error) {
	m := &metrics{
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "raftsman_http_request_seconds", Help: "Duration of HTTP requests from their first byte, by route.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 8)}, []string{"path"}),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "raftsman_http_requests_total", Help: "HTTP requests, by route and status."}, []string{"path", "code"}),
		log: log,
	}
	hidden := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: hiddenSeries, Help: "Series that this scrape lacks, because its user may not describe their topic, group or mirror."})
	return m, m.registered.Register(r, m.seconds, m.requests, hidden)
}

// count wraps a mux.
func (m *metrics) count(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := &statusWriter{ResponseWriter: w, code: http.StatusOK}
		next.ServeHTTP(s, r)
		took := time.Since(owner.Of(r.Context()).FirstByte())
		path := "other" // nothing here: what a client asked for is no label
		if r.Pattern != "" {
			path = r.Pattern[strings.IndexByte(r.Pattern, ' ')+1:]
		}
		m.seconds.WithLabelValues(path).Observe(took.Seconds())
		m.requests.WithLabelValues(path, strconv.Itoa(s.code)).Inc()
		if m.log != nil {
			m.log.Info("request", "method", r.Method, "path", r.URL.Path, "status", s.code, "remote", r.RemoteAddr, "took", took)
		}
	})
}

// statusWriter remembers the status. http.ResponseController finds what is beneath.
type statusWriter struct {
	http.ResponseWriter
	code int
}

func (s *statusWriter) WriteHeader(code int) {
	s.code = code
	s.ResponseWriter.WriteHeader(code)
}

// Flush implements http.Flusher for what does not ask a ResponseController.
func (s *statusWriter) Flush() { _ = http.NewResponseController(s.ResponseWriter).Flush() }

func (s *statusWriter) Unwrap() http.ResponseWriter { return s.ResponseWriter }
