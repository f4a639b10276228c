package wal

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/metricset"
)

type metrics struct {
	registered metricset.Set
	all        []prometheus.Collector

	fsyncs       prometheus.Counter
	bytes        prometheus.Counter
	clonedBytes  prometheus.Counter
	fsyncSeconds prometheus.Histogram
	batchEntries prometheus.Histogram
}

func newMetrics(l *Log) *metrics {
	m := &metrics{
		fsyncs: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_wal_fsyncs_total", Help: "Batches made durable by an fdatasync of the write-ahead log."}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_wal_bytes_written_total", Help: "Bytes of batches written to the write-ahead log."}),
		clonedBytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "raftsman_wal_bytes_cloned_total", Help: "Bytes that segments took from the write-ahead log by sharing its blocks, instead of a second write."}),
		fsyncSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "raftsman_wal_fsync_seconds", Help: "Duration of an fdatasync of the write-ahead log.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18)}),
		batchEntries: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "raftsman_wal_batch_entries", Help: "Raft entries, votes, values and removals that shared an fdatasync.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 12)}),
	}
	m.all = []prometheus.Collector{
		m.fsyncs, m.bytes, m.clonedBytes, m.fsyncSeconds, m.batchEntries,
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "raftsman_wal_bytes_copied_total", Help: "Bytes of live frames copied forward within the write-ahead log, of those written."},
			func() float64 { l.mu.Lock(); defer l.mu.Unlock(); return float64(l.copied) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_wal_write_amplification", Help: "Bytes written to the write-ahead log since its start for each byte appended."},
			func() float64 { return l.Stats().WriteAmplification() }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_wal_size_bytes", Help: "Bytes of all files of the write-ahead log."},
			func() float64 { l.mu.Lock(); defer l.mu.Unlock(); return float64(l.sizeLocked()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_wal_files", Help: "Files of the write-ahead log that hold frames."},
			func() float64 { l.mu.Lock(); defer l.mu.Unlock(); return float64(len(l.files)) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "raftsman_wal_erasure_late_seconds", Help: "Time by which records in the write-ahead log may exceed its age limit; 0 while the limit is kept."},
			func() float64 { return l.Overdue().By.Seconds() }),
	}
	return m
}

func (m *metrics) register(r prometheus.Registerer) error {
	if err := m.registered.Register(r, m.all...); err != nil {
		return fmt.Errorf("register metrics of the write-ahead log: %w", err)
	}
	return nil
}

// Fsyncs is the histogram of how long fsyncs took, raftsman_wal_fsync_seconds.
func (l *Log) Fsyncs() prometheus.Metric { return l.metrics.fsyncSeconds }
