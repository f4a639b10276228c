package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// warmth is what load a JVM has seen.
type warmth struct {
	loaded    time.Duration
	workloads []string // in which its rate has stopped rising
}

// warmSteps is the number of steps in which the rate is sampled during -jvm-warm.
const warmSteps = 18

// warmUp lets a load run before it counts. A JVM gets -jvm-warm in all, and in its first round of
// each workload goes on until its rate has stopped rising.
func (e *env) warmUp(ctx context.Context, l *load) error { return e.warmUpBy(ctx, &l.acked) }

// warmUpBy is warmUp for any work that counts its records.
func (e *env) warmUpBy(ctx context.Context, records *atomic.Uint64) error {
	w := &e.warmth
	if !e.cold() {
		return pass(ctx, e.cfg.warm)
	}
	var rates []float64
	for step := e.cfg.jvmWarm / warmSteps; w.loaded < e.cfg.jvmWarm || rising(rates); w.loaded += step {
		before := records.Load()
		if err := pass(ctx, step); err != nil {
			return err
		}
		rates = append(rates, float64(records.Load()-before)/step.Seconds())
	}
	fmt.Fprintf(os.Stderr, "warm-up of %s in %s, per second: %.0f\n", e.system.name, e.workload, rates)
	w.workloads = append(w.workloads, e.workload)
	return nil
}

// cold reports whether the system is a JVM that has not warmed up for the workload.
func (e *env) cold() bool { return e.system.jvm() && !slices.Contains(e.warmth.workloads, e.workload) }

// rising says whether one of the last three rates is clearly above all earlier ones.
func rising(rates []float64) bool {
	n := len(rates) - 3
	return n < 1 || slices.Max(rates[n:]) > 1.03*slices.Max(rates[:n])
}
