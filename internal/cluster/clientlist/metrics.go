package clientlist

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// A poolMetric has one series for each pool, whatever the clients are.
type poolMetric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(fair.Stats) float64
}

func poolDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("raftsman_pool_"+name, help, []string{"resource", "unit"}, nil)
}

var poolMetrics = []poolMetric{
	{
		desc:  poolDesc("size", "How much of a resource clients share."),
		kind:  prometheus.GaugeValue,
		value: func(s fair.Stats) float64 { return float64(s.Size) },
	},
	{
		desc:  poolDesc("used", "What clients hold of a resource. With the reserve for small owners it can exceed the size."),
		kind:  prometheus.GaugeValue,
		value: func(s fair.Stats) float64 { return float64(s.Used) },
	},
	{
		desc:  poolDesc("waiting", "Requests that wait for a resource now."),
		kind:  prometheus.GaugeValue,
		value: func(s fair.Stats) float64 { return float64(s.Waiting) },
	},
	{
		desc:  poolDesc("waits_total", "Times that a request had to wait for a resource."),
		kind:  prometheus.CounterValue,
		value: func(s fair.Stats) float64 { return float64(s.Waits) },
	},
	{
		desc:  poolDesc("waited_seconds_total", "Duration of the waits for a resource that have ended."),
		kind:  prometheus.CounterValue,
		value: func(s fair.Stats) float64 { return s.Waited.Seconds() },
	},
	{
		desc:  poolDesc("evictions_total", "Requests and connections that had to give a resource up for another."),
		kind:  prometheus.CounterValue,
		value: func(s fair.Stats) float64 { return float64(s.Evictions) },
	},
	{
		desc:  poolDesc("refusals_total", "Requests and connections that were refused because a resource was used up."),
		kind:  prometheus.CounterValue,
		value: func(s fair.Stats) float64 { return float64(s.Refusals) },
	},
}

// Metrics exports the pools of a table, also those that are made later.
type Metrics struct{ Table *fair.Table }

// Describe implements prometheus.Collector.
func (Metrics) Describe(out chan<- *prometheus.Desc) {
	for _, m := range poolMetrics {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c Metrics) Collect(out chan<- prometheus.Metric) {
	for _, pool := range c.Table.Pools() {
		stats := pool.Stats()
		for _, m := range poolMetrics {
			out <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(stats), pool.Name, string(pool.Unit))
		}
	}
}
