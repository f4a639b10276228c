package proxy

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
)

// metrics are what the server's own, below raftsman_kafka_gateway_ too, don't tell.
type metrics struct {
	refreshes prometheus.Counter
	forwarded *prometheus.CounterVec
	retried   *prometheus.CounterVec
}

const prefix = "raftsman_kafka_gateway_"

func newMetrics(g *Gateway, reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		refreshes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: prefix + "refreshes_total", Help: "Metadata requests sent to nodes."}),
		forwarded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "forwarded_total", Help: "Requests, and parts of requests, sent to nodes."}, []string{"api"}),
		retried: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "retried_total", Help: "Parts of requests that were retried on another node."}, []string{"api"}),
	}
	if err := metricset.Register(reg,
		m.refreshes, m.forwarded, m.retried,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + "nodes", Help: "Nodes that respond."}, func() float64 {
			up, _ := g.view.size()
			return float64(up)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: prefix + "known_nodes", Help: "Nodes that are known."}, func() float64 {
			_, known := g.view.size()
			return float64(known)
		}),
	); err != nil {
		return nil, fmt.Errorf("register kafka gateway metrics: %w", err)
	}
	return m, nil
}
