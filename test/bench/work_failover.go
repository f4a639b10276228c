package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"
)

// killing is how leaders are killed under load.
type killing struct {
	first  time.Duration // that the first kill waits longer
	before time.Duration // for which the leaders must not change before a kill
	after  time.Duration // for which gaps count; later ones are those of the restart
	eager  bool          // see producing
}

// failover has franz-go's defaults. It asks nobody for the new leader within 5 s of its last
// metadata, and the last failover has had it ask. A new client may ask a second time after 5 s,
// if a record was produced while its first request was in flight.
func failover(ctx context.Context, e *env) (figures, error) {
	return killing{first: 5 * time.Second, before: 6 * time.Second, after: 5 * time.Second}.run(ctx, e)
}

// election leaves out the client's luck: by default it backs off for 250 ms whenever it happens
// to ask the dead node for metadata.
func election(ctx context.Context, e *env) (figures, error) {
	return killing{before: time.Second, after: 300 * time.Millisecond, eager: true}.run(ctx, e)
}

// run kills the leader of partition 0, again and again.
func (k killing) run(ctx context.Context, e *env) (figures, error) {
	l, err := startLoad(ctx, e, loading{window: e.cfg.window, clients: e.cfg.clients, eager: k.eager})
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := e.warmUp(ctx, l); err != nil {
		return nil, err
	}
	if err := pass(ctx, k.first); err != nil {
		return nil, err
	}
	var gaps []float64
	err = e.measure(func() error {
		for i := range e.cfg.kills {
			gap, err := k.kill(ctx, e, l)
			if err != nil {
				return err
			}
			gaps = append(gaps, millis(gap))
			fmt.Fprintf(os.Stderr, "failover of %s: kill %d of %d, gap %.0f ms\n", e.system.name, i+1, e.cfg.kills, millis(gap))
		}
		_, err := e.settled(ctx, 5*time.Minute) // the last one that was killed is back
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := l.finish(ctx); err != nil {
		return nil, err
	}
	f := figures{"gap_ms": median(gaps), "gap_max_ms": 0, "resent": float64(l.failed.Load())}
	for i, g := range gaps {
		f["gap_max_ms"] = max(f["gap_max_ms"], g)
		f[fmt.Sprintf("gap_ms.%02d", i+1)] = g
	}
	return f, nil
}

// atRest returns the leaders once they have been the same for k.before, with all replicas
// there. A node that is back gets its leaderships some seconds after it has caught up.
func (k killing) atRest(ctx context.Context, e *env) (leaders []int, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("the leaders have not come to rest in 10 minutes"))
	defer cancel()
	for since := time.Now(); ; {
		now, err := e.settled(ctx, 5*time.Minute)
		if err != nil {
			return nil, err
		}
		if !slices.Equal(now, leaders) {
			leaders, since = now, time.Now()
		} else if time.Since(since) >= k.before {
			return leaders, nil
		}
		if err := pass(ctx, 500*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

// kill kills a leader, returns the longest time without an acknowledgement that any partition
// had of it, and has the node back.
func (k killing) kill(ctx context.Context, e *env, l *load) (gap time.Duration, err error) {
	leaders, err := k.atRest(ctx, e)
	if err != nil {
		return 0, err
	}
	victim := e.ps.nodes()[leaders[0]]
	l.forget()
	if err := victim.Signal(syscall.SIGKILL); err != nil {
		return 0, fmt.Errorf("kill %s: %w", victim.Name, err)
	}
	if err := pass(ctx, k.after); err != nil {
		return 0, err
	}
	end := time.Now()
	err = eventually(ctx, 2*time.Minute, func() error {
		longest, silent := l.gap(end)
		if silent > 0 {
			return fmt.Errorf("%d partitions take nothing since %s was killed%s", silent, victim.Name, l.said())
		}
		gap = longest
		return nil
	})
	if err != nil {
		return 0, err
	}
	<-victim.Done()
	return gap, victim.Start()
}
