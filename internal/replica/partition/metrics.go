package partition

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/model/record"
)

// Metrics count the writes that a node commits as a leader. They are updated per item, not per record.
type Metrics struct {
	seconds prometheus.Histogram
	records prometheus.Counter
	bytes   prometheus.Counter
	topics  *topicMetrics
}

// NewMetrics registers the metrics. Up to places topics get their own counters; 0 disables those.
func NewMetrics(r prometheus.Registerer, places int) (*Metrics, error) {
	m := &Metrics{
		topics: newTopicMetrics(places),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "raftsman_commit_seconds",
			Help:    "Time from when the leader proposes an entry of records until it is durable on a majority and applied.",
			Buckets: prometheus.ExponentialBuckets(0.000125, 2, 17)}),
		records: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_committed_records_total", Help: "Records that partitions led here have stored, those of internal topics too."}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_committed_bytes_total", Help: "Bytes of the record batches of raftsman_committed_records_total, as stored."}),
	}
	return m, metricset.Register(r, append(m.topics.collectors(), m.seconds, m.records, m.bytes)...)
}

// countCommitted adds an item's stored batches to the metrics.
func (a *appender) countCommitted(batches []pending, out *outcome) {
	m := a.p.cfg.Metrics
	if m == nil {
		return
	}
	records, bytes := 0, 0
	for i, it := range batches {
		if b := out.batches[i]; b.err == nil && !b.duplicate {
			for rest := record.Batch(it.Batch); len(rest) > 0; rest = rest[rest.Size():] {
				records += int(rest.NumRecords())
			}
			bytes += len(it.Batch)
		}
	}
	m.records.Add(float64(records))
	m.bytes.Add(float64(bytes))
	if t := a.p.topic; t != nil {
		t.records.add(records)
		t.bytes.add(bytes)
	}
}
