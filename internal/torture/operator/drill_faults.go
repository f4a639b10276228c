//go:build simulation

package operator

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/torture"
)

// startFaults harms some sites and, if they are both, their link.
func (d *drill) startFaults(ctx context.Context, sites ...*DrillSite) (stop func()) {
	var tasks []task
	for _, s := range sites {
		for _, faults := range s.Faults {
			tasks = append(tasks, d.nemesis(s.Name, faults))
		}
	}
	if len(sites) == len(d.Sites) {
		tasks = append(tasks, d.nemesis("link", d.Link))
	}
	return d.start(ctx, shuffled(d.rnd, tasks))
}

func (d *drill) nemesis(where string, faults []torture.Fault) task {
	return func(ctx context.Context, rnd *rand.Rand) {
		for len(faults) > 0 && ctx.Err() == nil {
			select {
			case <-ctx.Done():
				return
			case <-time.After(upTo(rnd, 4*time.Minute)):
			case <-d.cues:
				time.Sleep(moment(rnd))
			}
			end := d.begin(ctx, where, pick(rnd, faults), rnd)
			_ = pace.Sleep(ctx, upTo(rnd, pick(rnd, []time.Duration{2, 15, 40})*time.Second)) // the fault ends either way
			end()
		}
	}
}

// cue begins a fault soon. A switch is too short for faults at random times to meet each of its steps.
func (d *drill) cue() {
	select {
	case d.cues <- struct{}{}:
	default:
	}
}

func (d *drill) begin(ctx context.Context, where string, f torture.Fault, rnd *rand.Rand) (end func()) {
	what, undo, err := f.Begin(context.WithoutCancel(ctx), rnd)
	if !errors.Is(err, torture.ErrNotNow) {
		d.fail(err)
		d.logf("%s: fault %s %s", where, f.Name, what)
		d.mu.Lock()
		d.report.Faults++
		d.mu.Unlock()
	}
	return func() {
		if undo != nil {
			d.fail(undo())
			d.logf("%s: end of %s", where, f.Name)
		}
	}
}
