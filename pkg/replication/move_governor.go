package replication

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/pace"
)

// MinAdaptiveMoveRate is the lowest limit on moves, in bytes per second, if Config.MoveRate is not set.
const MinAdaptiveMoveRate = 50 << 20

// writeLatencies are what producers wait for on this node.
type writeLatencies struct {
	commits pace.Latency // as a leader
	appends pace.Latency // as a voting follower
}

// ObserveCommit reports how long a client's entry took from Propose to its result. Unless Config.MoveRate
// is set, moves slow down when that time rises.
func (g *Group) ObserveCommit(took time.Duration) { g.host.latencies.commits.Observe(took) }

// observeAppend records how long entries took to become durable, if a producer may have waited for them.
func (g *Group) observeAppend(logs []*raft.Log, began time.Time) {
	if len(logs) == 0 || logs[0].Type != raft.LogCommand || len(logs[0].Data) == 0 || g.ahead.raft.Load() == nil {
		return
	}
	if g.wasVoter.Load() || !g.isNew() {
		g.wasVoter.Store(true)
		g.host.latencies.appends.Observe(time.Since(began))
	}
}

func newMoveThrottles(rate int64) moveThrottles {
	return moveThrottles{out: &pace.Limiter{Rate: rate}, in: &pace.Limiter{Rate: rate}}
}

// govern adapts both throttles to the latencies until ctx ends. It returns at once if a rate is configured.
func (m moveThrottles) govern(ctx context.Context, l *writeLatencies) {
	if m.out.Rate != 0 {
		return
	}
	governor := pace.Governor{Floor: MinAdaptiveMoveRate, Latencies: []*pace.Latency{&l.commits, &l.appends}}
	for last := time.Now(); pace.Sleep(ctx, pace.GovernorInterval) == nil; {
		now, bytes := time.Now(), max(m.out.TakePassed(), m.in.TakePassed())
		rate := governor.Adjust(now, int64(float64(bytes)/now.Sub(last).Seconds()))
		m.out.Adapt(rate)
		m.in.Adapt(rate)
		last = now
	}
}

var moveLimitDesc = prometheus.NewDesc("raftsman_catchup_move_limit_bytes_per_second",
	"Current limit on what this node sends or receives to move or rebuild replicas; 0: no limit.", []string{"direction"}, nil)

// Describe implements prometheus.Collector.
func (m moveThrottles) Describe(ch chan<- *prometheus.Desc) { ch <- moveLimitDesc }

// Collect implements prometheus.Collector.
func (m moveThrottles) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(moveLimitDesc, prometheus.GaugeValue, float64(m.out.Limit()), "send")
	ch <- prometheus.MustNewConstMetric(moveLimitDesc, prometheus.GaugeValue, float64(m.in.Limit()), "receive")
}
