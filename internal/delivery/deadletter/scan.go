package deadletter

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/jobs"
	"github.com/raftsman/raftsman/internal/metricset"
)

const (
	blockedAfter = 3 * time.Second // outlasts an election
	maxReported  = 10              // groups
)

type metrics struct {
	written, uncopied, discarded prometheus.Counter
	waiting, blocked             prometheus.Gauge
}

func (m *metrics) register(r prometheus.Registerer) error {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	*m = metrics{
		written:   counter("raftsman_dead_letters_written_total", "Dead letters written for the partitions that this node leads."),
		uncopied:  counter("raftsman_dead_letters_uncopied_total", "Dead letters that lack the requested copy, because the record was too large or no longer stored, or ACLs denied the copy."),
		discarded: counter("raftsman_dead_letters_discarded_total", "Waiting dead letters that were dropped because their group's setting was removed."),
		waiting:   gauge("raftsman_dead_letters_waiting", "Records that wait for a dead-letter topic, in the partitions that this node leads."),
		blocked:   gauge("raftsman_dead_letters_blocked_groups", "Share groups whose dead letters this node has failed to write for 3 s or more."),
	}
	return metricset.Register(r, m.written, m.uncopied, m.discarded, m.waiting, m.blocked)
}

// Condition returns the problems of share groups that the last scan found, or nil.
func (w *Writer) Condition() *health.Shares { return w.condition.Load() }

// scan resumes the letters of earlier leaders, and updates health and metrics. It reports whether any wait.
func (w *Writer) scan(ctx context.Context) bool {
	var waiting int64
	c := new(health.Shares)
	if w.opts.Budget.Used() > 0 {
		for _, local := range w.opts.Replicas.Partitions() {
			p := local.Partition
			if state, _, leading := p.Shares().State(); leading && len(state.Groups) > 0 {
				if waiting += w.discover(ctx, p); p.Shares().Scarce() {
					c.Scarce++
				}
			}
		}
	}
	blocked := w.blocked(time.Now())
	w.metrics.waiting.Set(float64(waiting))
	w.metrics.blocked.Set(float64(len(blocked)))
	for _, group := range slices.Sorted(maps.Keys(blocked))[:min(len(blocked), maxReported)] {
		c.Letters = append(c.Letters, blocked[group])
	}
	if c.Scarce+len(c.Letters) == 0 {
		c = nil
	}
	w.condition.Store(c)
	return waiting > 0
}

// blocked describes the jobs that keep failing, by group.
func (w *Writer) blocked(now time.Time) map[string]health.BlockedLetters {
	w.mu.Lock()
	defer w.mu.Unlock()
	groups := map[string]health.BlockedLetters{}
	for _, j := range w.jobs {
		if j.err == nil || now.Sub(j.failingSince) < blockedAfter {
			continue
		}
		if _, ranges := j.waiting(); len(ranges) > 0 {
			p, _ := errors.AsType[problem](j.err)
			groups[j.group] = groups[j.group].Add(health.BlockedLetters{
				Group: j.group, Letters: count(ranges), Seconds: int64(now.Sub(j.failingSince).Seconds()),
				Partition: fmt.Sprintf("%s/%d", j.p.Topic(), j.p.Identity().Index), Cause: jobs.Shorten(j.err.Error(), 500), Remedy: p.remedy,
			})
		}
	}
	return groups
}
