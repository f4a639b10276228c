package replication

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/storage/iosched"
)

// MinAdaptiveMoveRate is the lowest limit on moves, in bytes per second, if Config.MoveRate is not set.
const MinAdaptiveMoveRate = iosched.MinBulkRate

// newFileCost stands for the directories, markers and syncs with which a move stages and adopts a file.
const newFileCost = 32 * iosched.OpBytes

// schedulerOf returns the scheduler that a node shares with its host, or else a new one.
func schedulerOf(space Space) *iosched.Scheduler {
	if shared, ok := space.(interface{ Scheduler() *iosched.Scheduler }); ok {
		return shared.Scheduler()
	}
	return &iosched.Scheduler{}
}

func (h *Host) runScheduler() {
	var log iosched.Log
	if h.wal != nil {
		log = h.wal
	}
	h.scheduler.Run(h.ctx, log)
}

// ObserveCommit reports how long a client's entry took from Propose to its result. Unless Config.MoveRate
// is set, moves slow down when that time rises.
func (g *Group) ObserveCommit(took time.Duration) { g.host.scheduler.Commits.Observe(took) }

// observeAppend records how long entries took to become durable, if a producer may have waited for them.
func (g *Group) observeAppend(logs []*raft.Log, began time.Time) {
	if len(logs) == 0 || logs[0].Type != raft.LogCommand || len(logs[0].Data) == 0 || g.ahead.raft.Load() == nil {
		return
	}
	if g.wasVoter.Load() || !g.isNew() {
		g.wasVoter.Store(true)
		g.host.scheduler.Appends.Observe(time.Since(began))
	}
}

func newMoveThrottles(configured int64) moveThrottles {
	return moveThrottles{out: pace.NewLimiter(configured), in: pace.NewLimiter(configured), configured: configured}
}

// awaitCharge paces the charged bytes of a transfer. With none, it does not queue behind other transfers.
func (h *Host) awaitCharge(ctx context.Context, throttle *rate.Limiter, charged int64) error {
	switch {
	case charged == 0:
		return context.Cause(ctx)
	case throttle == h.throttle && pace.Rate(throttle) > 0:
		return h.scheduler.Follow(ctx, throttle, charged)
	case pace.Rate(throttle) != 0: // by the operator, or for a follower that would otherwise never catch up
		return pace.Wait(ctx, throttle, charged)
	case throttle == h.moves.in:
		return h.scheduler.Move(ctx, iosched.Receive, charged)
	}
	return h.scheduler.Move(ctx, iosched.Send, charged)
}

// catchUpRate returns the bytes per second that lagging followers can count on together; 0 or less is no limit.
// What the scheduler allows on top may go to compaction and uploads.
func (h *Host) catchUpRate() int64 {
	if bulk := h.scheduler.BulkRate(); bulk > 0 {
		return min(bulk, pace.Rate(h.throttle))
	}
	return pace.Rate(h.throttle)
}

// limitOf returns the bytes per second that can pass a throttle now; 0 is no limit.
func (h *Host) limitOf(throttle *rate.Limiter) int64 {
	if pace.Rate(throttle) != 0 {
		return max(pace.Rate(throttle), 0)
	}
	return h.scheduler.BulkRate()
}

// moveLimits is the metric of a host's limits on moves.
type moveLimits struct{ *Host }

var moveLimitDesc = prometheus.NewDesc("raftsman_catchup_move_limit_bytes_per_second",
	"Current limit on what this node sends or receives to move or rebuild replicas; 0: no limit.", []string{"direction"}, nil)

// Describe implements prometheus.Collector.
func (m moveLimits) Describe(ch chan<- *prometheus.Desc) { ch <- moveLimitDesc }

// Collect implements prometheus.Collector.
func (m moveLimits) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(moveLimitDesc, prometheus.GaugeValue, float64(m.limitOf(m.moves.out)), "send")
	ch <- prometheus.MustNewConstMetric(moveLimitDesc, prometheus.GaugeValue, float64(m.limitOf(m.moves.in)), "receive")
}
