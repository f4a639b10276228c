package kafka

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/model/share"
)

var ackTypeNames = [...]string{share.Gap: "gap", share.Accept: "accept", share.Release: "release", share.Reject: "reject", share.Renew: "renew"}

// shareMetrics count the records of share groups, on nodes only.
type shareMetrics struct {
	acquired     prometheus.Counter
	acknowledged [len(ackTypeNames)]prometheus.Counter
}

func (s *Server) newShareMetrics() []prometheus.Collector {
	if s.opts.Forward != nil {
		return nil
	}
	m, prefix := &s.shareMetrics, s.opts.MetricPrefix
	m.acquired = prometheus.NewCounter(prometheus.CounterOpts{
		Name: prefix + "share_acquired_records_total", Help: "Records delivered to members of share groups, including redeliveries."})
	acknowledged := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: prefix + "share_acknowledged_records_total", Help: "Records that members of share groups acknowledged: accept, release, reject, renew or gap."}, []string{"type"})
	for i, name := range ackTypeNames {
		m.acknowledged[i] = acknowledged.WithLabelValues(name)
	}
	sessions := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + "share_sessions", Help: "Open share sessions."},
		func() float64 { return float64(s.shareSessions.count()) })
	return []prometheus.Collector{m.acquired, acknowledged, sessions}
}

// count takes valid acknowledgements.
func (m *shareMetrics) count(acks []share.Ack) {
	var records [len(ackTypeNames)]int64
	for _, a := range acks {
		each := (a.Last - a.First + 1) / int64(len(a.Types))
		for _, kind := range a.Types {
			records[kind] += each
		}
	}
	for kind, n := range records {
		if n > 0 {
			m.acknowledged[kind].Add(float64(n))
		}
	}
}
