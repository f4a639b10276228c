package transactions

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// Metrics are those of all transaction coordinators of a node.
type Metrics struct {
	ids, active     prometheus.Gauge
	commits, aborts prometheus.Counter
	timeouts        prometheus.Counter
}

// NewMetrics makes and registers them.
func NewMetrics(r prometheus.Registerer) (*Metrics, error) {
	ended := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "raftsman_transactions_total", Help: "Transactions that this node has completed, by result: commit or abort."}, []string{"result"})
	m := &Metrics{
		ids:      prometheus.NewGauge(prometheus.GaugeOpts{Name: "raftsman_transactional_ids", Help: "Transactional ids that this node coordinates."}),
		active:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "raftsman_transactions_active", Help: "Transactions coordinated here that have begun and are not complete."}),
		timeouts: prometheus.NewCounter(prometheus.CounterOpts{Name: "raftsman_transaction_timeouts_total", Help: "Transactions that were aborted because they timed out."}),
		commits:  ended.WithLabelValues("commit"), aborts: ended.WithLabelValues("abort"),
	}
	if err := metricset.Register(r, m.ids, m.active, m.timeouts, ended); err != nil {
		return nil, fmt.Errorf("register metrics of transactions: %w", err)
	}
	return m, nil
}

// count follows an id from one state to the next.
func (m *Metrics) count(from, to txn.State) {
	follow(m.ids, from.Known(), to.Known())
	follow(m.active, from.Active(), to.Active())
}

func follow(g prometheus.Gauge, was, is bool) {
	switch {
	case is && !was:
		g.Inc()
	case was && !is:
		g.Dec()
	}
}

func (m *Metrics) ended(prepared txn.State) {
	switch {
	case prepared.Commits():
		m.commits.Inc()
	case len(prepared.Partitions) > 0:
		m.aborts.Inc()
	}
}
