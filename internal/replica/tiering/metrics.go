package tiering

import (
	"cmp"
	"iter"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

// collector reads its values when it is scraped.
type collector struct {
	service *Service
	tiers   iter.Seq[partition.Tier]
	label   func(topic string) string

	local, remote, lagBytes, lagSeconds, cache, failing, lost *prometheus.Desc
}

// Collector returns the gauges of tiered storage. tiers are the node's replicas, and label is
// partition.Metrics.TopicLabel. Only leaders count, so that sums over nodes have each partition once.
func (s *Service) Collector(tiers iter.Seq[partition.Tier], label func(topic string) string) prometheus.Collector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("raftsman_"+name, help, labels, nil)
	}
	return &collector{
		service: s, tiers: tiers, label: label,
		local:      desc("topic_tiered_local_bytes", "Bytes on this node's disk of the tiered partitions led here.", "topic"),
		remote:     desc("topic_tiered_remote_bytes", "Bytes in tiered storage of the partitions led here.", "topic"),
		lagBytes:   desc("topic_tiered_upload_lag_bytes", "Bytes of the sealed segments that are due for upload, in the partitions led here.", "topic"),
		lagSeconds: desc("topic_tiered_upload_lag_seconds", "Time since the oldest of those segments was last written, less remote.copy.lag.ms; 0 if there is none.", "topic"),
		cache:      desc("tiered_cache_bytes", "Memory of the batches that are cached or being downloaded from tiered storage."),
		failing:    desc("tiered_failing_partitions", "Partitions whose last upload, eviction, read or delete on this node failed.", "operation"),
		lost:       desc("tiered_corrupt_partitions", "Partitions in which this node has met a missing or corrupt object within an hour."),
	}
}

func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.local, c.remote, c.lagBytes, c.lagSeconds, c.cache, c.failing, c.lost} {
		ch <- d
	}
}

func (c *collector) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	for topic, sum := range c.byTopic() {
		gauge(c.local, float64(sum.LocalBytes), topic)
		gauge(c.remote, float64(sum.RemoteBytes), topic)
		gauge(c.lagBytes, float64(sum.LagBytes), topic)
		gauge(c.lagSeconds, sum.Lag.Seconds(), topic)
	}
	problems := c.service.Problems()
	if c.service.opts.Store == nil && len(problems) == 0 {
		return
	}
	failing, lost := map[Operation]int{Uploading: 0, Reading: 0, Deleting: 0, Evicting: 0}, make(map[partition.Identity]bool)
	for _, p := range problems {
		if p.Lost {
			lost[p.Partition] = true
		} else {
			failing[p.Operation]++
		}
	}
	for op, count := range failing {
		gauge(c.failing, float64(count), string(op))
	}
	gauge(c.lost, float64(len(lost)))
	gauge(c.cache, float64(c.service.CacheBytes()))
}

func (c *collector) byTopic() map[string]partition.TierStatus {
	sums := make(map[string]partition.TierStatus)
	for t := range c.tiers {
		if !t.Tiered() || !t.Leading() {
			continue
		}
		// The alerts need the lag even with --metrics-topics 0.
		topic := cmp.Or(c.label(t.Identity().Topic), partition.OtherTopics)
		s, sum := t.Status(), sums[topic]
		sum.LocalBytes += s.LocalBytes
		sum.RemoteBytes += s.RemoteBytes
		sum.LagBytes += s.LagBytes
		sum.Lag = max(sum.Lag, s.Lag)
		sums[topic] = sum
	}
	return sums
}
