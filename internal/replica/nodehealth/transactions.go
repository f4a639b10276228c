package nodehealth

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/pkg/replication"
)

// oldestTransaction returns nil if none is open in the partitions that this node leads.
func (m *Monitor) oldestTransaction(now time.Time) (oldest *health.OpenTransaction) {
	for o := range m.Replicas.PartitionsWhere(func(g *replication.Group) bool { return g.Status().Leading }) {
		t, ok := o.Partition.OldestOpen()
		if seconds := max(now.UnixMilli()-t.Since, 0) / 1000; ok && (oldest == nil || seconds > oldest.Seconds) {
			oldest = &health.OpenTransaction{Topic: o.Topic, Partition: o.ID.Index, Producer: t.ProducerID, Seconds: seconds}
		}
	}
	return oldest
}

func (m *Monitor) registerTransactions() error {
	return m.Registerer.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "raftsman_oldest_open_transaction_seconds", Help: "Age of the oldest open transaction in the partitions that this node leads; 0 if there is none.",
	}, func() float64 {
		if own := m.condition.own.Load(); own != nil && own.OpenTransaction != nil {
			return float64(own.OpenTransaction.Seconds)
		}
		return 0
	}))
}
