package budget

import "github.com/prometheus/client_golang/prometheus"

var (
	usedDesc     = prometheus.NewDesc("raftsman_budget_used_bytes", "Estimated memory of what clients have created.", []string{"budget"}, nil)
	limitDesc    = prometheus.NewDesc("raftsman_budget_limit_bytes", "Use of a budget from which nothing new is accepted.", []string{"budget"}, nil)
	refusalsDesc = prometheus.NewDesc("raftsman_budget_refusals_total", "Requests that a budget had no room for.", []string{"budget"}, nil)
)

// Collector exports the use, limit and refusals of budgets.
type Collector struct{ Budgets []*Budget }

// Describe implements prometheus.Collector.
func (c *Collector) Describe(out chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, out) }

// Collect implements prometheus.Collector.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	for _, b := range c.Budgets {
		out <- prometheus.MustNewConstMetric(usedDesc, prometheus.GaugeValue, float64(b.used.Load()), b.name)
		out <- prometheus.MustNewConstMetric(limitDesc, prometheus.GaugeValue, float64(b.available()), b.name)
		out <- prometheus.MustNewConstMetric(refusalsDesc, prometheus.CounterValue, float64(b.refusals.Load()), b.name)
	}
}
