//go:build simulation

package operator

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

const (
	// patience is how long health may be wrong.
	patience    = time.Minute
	healthPause = 5 * time.Second
)

// healthWatch follows what each node reports.
type healthWatch struct {
	began time.Time
	stop  func()

	mu    sync.Mutex
	nodes []*watchedNode
}

type watchedNode struct {
	torture.Node
	calmSince  time.Time // of its last report that was not "healthy"
	blameSince time.Time // of its last report without blame
	blame      health.Finding
}

// watchHealth also notes the findings of well nodes that name only well nodes.
func (o *operator) watchHealth(ctx context.Context, well []torture.Node) *healthWatch {
	ctx, cancel := context.WithCancel(ctx)
	var polls sync.WaitGroup
	w := &healthWatch{began: time.Now(), stop: func() { cancel(); polls.Wait() }}
	unwell := func(id int32) bool {
		return !slices.ContainsFunc(well, func(n torture.Node) bool { return n.ID() == id })
	}
	blames := func(f health.Finding) bool {
		return f.Severity != health.Info && f.Kind != "operation-failed" && len(f.Nodes) > 0 && !slices.ContainsFunc(f.Nodes, unwell)
	}
	for _, node := range o.Nodes() {
		n := &watchedNode{Node: node, calmSince: w.began, blameSince: w.began}
		w.nodes = append(w.nodes, n)
		polls.Go(func() {
			for pace.Sleep(ctx, healthPause) == nil {
				var report health.Report
				_ = o.Get(ctx, n, "/health.json", &report) // no report is neither calm nor blame
				w.mu.Lock()
				if report.State != health.Healthy {
					n.calmSince = time.Now()
				}
				if i := slices.IndexFunc(report.Findings, blames); i >= 0 && !unwell(n.ID()) {
					n.blame = report.Findings[i]
				} else {
					n.blameSince = time.Now()
				}
				w.mu.Unlock()
			}
		})
	}
	return w
}

// awaitPatience waits until the watch has lasted long enough for a verdict.
func (w *healthWatch) awaitPatience(ctx context.Context) {
	_ = pace.Sleep(ctx, patience-time.Since(w.began)) // an early end gives no violation
}

// findCalm returns a violation if a node has said "healthy" throughout a trouble that has exhausted the patience.
func (w *healthWatch) findCalm(trouble error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		if calm := time.Since(n.calmSince); calm >= patience {
			return violation{noFalseCalm, fmt.Errorf("%s has reported a healthy cluster for %s, although %w", n, calm, trouble)}
		}
	}
	return nil
}

func (w *healthWatch) findBlame() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.nodes {
		if time.Since(n.blameSince) >= patience {
			return violation{noFalseAlarm, fmt.Errorf("%s blames the well nodes %v with %s: %s", n, n.blame.Nodes, n.blame.Kind, n.blame.What)}
		}
	}
	return nil
}
