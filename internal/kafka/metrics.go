package kafka

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
)

// metrics are the door's counters. Those of one API are resolved once and
// live in its table entry.
type metrics struct {
	registered  metricset.Set
	received    prometheus.Counter
	sent        prometheus.Counter
	throttled   prometheus.Counter
	connections *prometheus.GaugeVec
	accepted    *prometheus.CounterVec
	rejected    *prometheus.CounterVec
	requests    *prometheus.CounterVec
	latency     *prometheus.HistogramVec
	errors      *prometheus.CounterVec
}

// memoryMetrics show what the node's bounds on client memory hold.
func (s *Server) memoryMetrics() []prometheus.Collector {
	prefix := s.opts.MetricPrefix
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	return []prometheus.Collector{
		gauge(prefix+"request_memory_bytes", "Requests in flight, of all connections.", func() int64 { return s.requests.Stats().Used }),
		gauge(prefix+"request_memory_limit_bytes", "What one owner can have of "+prefix+"request_memory_bytes.", s.requests.Size),
		gauge(prefix+"response_memory_bytes", "Responses not yet written, of all connections.", func() int64 { return s.responses.Stats().Used }),
		gauge(prefix+"response_memory_limit_bytes", "What one owner can have of "+prefix+"response_memory_bytes.", s.responses.Size),
		gauge(prefix+"fetch_sessions", "Incremental fetch sessions.", func() int64 { n, _, _ := s.sessions.counts(); return n }),
		gauge(prefix+"fetch_session_partitions", "Partitions of all incremental fetch sessions.", func() int64 { _, n, _ := s.sessions.counts(); return n }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: prefix + "fetch_session_evictions_total", Help: "Incremental fetch sessions that were evicted.",
		}, func() float64 { _, _, n := s.sessions.counts(); return float64(n) }),
	}
}

func newMetrics(reg prometheus.Registerer, prefix string) (*metrics, error) {
	m := &metrics{
		received: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "received_bytes_total", Help: "Bytes of request frames read."}),
		sent: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "sent_bytes_total", Help: "Bytes of responses written."}),
		throttled: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "throttled_seconds_total", Help: "Time that producers and consumers were told to wait for exceeding a quota."}),
		connections: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: prefix + "connections", Help: "Open client connections."}, []string{"listener"}),
		accepted: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "accepted_connections_total", Help: "Client connections accepted."}, []string{"listener"}),
		rejected: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "rejected_connections_total",
			Help: "Client connections closed because of what the peer did or because there were too many."}, []string{"reason"}),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "requests_total", Help: "Requests read."}, []string{"api"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    prefix + "request_duration_seconds",
			Help:    "From the request's first byte to the response's last; includes waits for memory and for a fetch's data, but not for a quota.",
			Buckets: prometheus.ExponentialBuckets(0.00025, 2, 16)}, []string{"api"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "partition_errors_total",
			Help: "Partitions that Produce or Fetch answered with an error."}, []string{"api", "error"}),
	}
	return m, m.registered.Register(reg, m.received, m.sent, m.throttled, m.connections, m.accepted, m.rejected, m.requests, m.latency, m.errors)
}
