package main

import (
	"context"
	"fmt"
	"os"
	"time"
)

// A reading of a soak: what nodes hold, and how fast they were since the last one.
type watched struct {
	At         float64 `json:"at"` // seconds
	Rate       float64 `json:"rate"`
	P99        float64 `json:"p99_ms"`
	MiB        float64 `json:"mib"`                  // resident, all nodes
	Goroutines float64 `json:"goroutines,omitempty"` // all nodes; where they tell
}

// soak runs at full speed for long.
func soak(ctx context.Context, e *env) (figures, error) {
	l, err := startLoad(ctx, e, loading{window: e.cfg.window, clients: e.cfg.clients})
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := e.warmUp(ctx, l); err != nil {
		return nil, err
	}
	var seen []watched
	began, n := time.Now(), l.acked.Load()
	every := max(e.cfg.soak/60, time.Second)
	err = e.measure(func() error {
		for last := began; time.Since(began) < e.cfg.soak; {
			h, before := new(histogram), l.acked.Load()
			l.latency.Store(h)
			if err := pass(ctx, every); err != nil {
				return err
			}
			now := time.Now()
			w := watched{At: now.Sub(began).Seconds(), Rate: float64(l.acked.Load()-before) / now.Sub(last).Seconds(), P99: millis(h.quantile(0.99))}
			last = now
			if err := w.look(ctx, e.ps.nodes()); err != nil {
				return err
			}
			seen = append(seen, w)
			fmt.Fprintf(os.Stderr, "soak of %s: %v of %v, %.0f messages/s, p99 %.1f ms, %.0f MiB, %.0f goroutines\n",
				e.system.name, time.Since(began).Round(time.Second), e.cfg.soak, w.Rate, w.P99, w.MiB, w.Goroutines)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	f := e.perMessage(max(1, l.acked.Load()-n))
	for k, v := range trends(seen) {
		f[k] = v
	}
	return f, l.finish(ctx)
}

// look reads what nodes hold.
func (w *watched) look(ctx context.Context, nodes []*process) error {
	for _, p := range nodes {
		b, err := p.resident()
		if err != nil {
			return err
		}
		w.MiB += b / (1 << 20)
		if p.metrics == "" {
			continue
		}
		m, err := scrape(ctx, p.metrics)
		if err != nil {
			return err
		}
		w.Goroutines += m["go_goroutines"]
	}
	return nil
}

// trends compares the last sixth of a soak with the first: of an hour ten minutes.
func trends(seen []watched) figures {
	part := max(1, len(seen)/6)
	first, last := seen[:part], seen[len(seen)-part:]
	of := func(ws []watched, f func(watched) float64) float64 {
		var values []float64
		for _, w := range ws {
			values = append(values, f(w))
		}
		return median(values)
	}
	figs := make(figures)
	for name, f := range map[string]func(watched) float64{
		"p99_ms": func(w watched) float64 { return w.P99 }, "rate": func(w watched) float64 { return w.Rate },
		"mib": func(w watched) float64 { return w.MiB }, "goroutines": func(w watched) float64 { return w.Goroutines },
	} {
		a, b := of(first, f), of(last, f)
		figs[name+".first"], figs[name+".last"] = a, b
		if a > 0 {
			figs[name+".growth"] = b / a
		}
	}
	return figs
}
