//go:build compat

package compat

import (
	"context"
	"sync"
	"testing"
)

// rounds is how often the scenario runs before a difference counts as a loss. If nothing
// differs, it runs once. A field that both versions show in half of the runs is taken for
// lost with a probability of 4^-rounds.
const rounds = 8

func TestServedRoutes(t *testing.T) {
	compareRunning(t, func(o observation) Facts { return o.routes }, 100, "routes of a node and a gateway",
		"Keep serving the route; a new path can be added beside it.")
}

func TestServedJSON(t *testing.T) {
	compareRunning(t, func(o observation) Facts { return o.json }, 1000, "field paths and types in responses and command output", fieldRemedy)
}

func TestServedMetrics(t *testing.T) {
	compareRunning(t, func(o observation) Facts { return o.metrics }, 300, "metric names, types and labels", metricRemedy)
}

func TestWrittenEtcdKeys(t *testing.T) {
	compareRunning(t, func(o observation) Facts { return o.etcd }, 150, "keys, field paths and types", keyRemedy)
}

func compareRunning(t *testing.T, facts func(observation) Facts, least int, what, remedy string) {
	eachRelease(t, func(t *testing.T, release, current *version) {
		var failed error
		lost := LostInEveryRound(rounds, func(round int) (Facts, Facts) {
			released, now := observe(t, release, current, round)
			requireAtLeast(t, release, least, len(facts(released)), what)
			failed = now.err
			return facts(released), facts(now)
		})
		reportLost(t, release, lost, remedy)
		if len(lost) > 0 && failed != nil {
			t.Logf("these steps failed with the working tree:\n%v", failed)
		}
	})
}

// observed holds the rounds so far of each release, which the guards share. The guards
// do not run in parallel.
var observed = make(map[*version][][2]observation)

// observe runs the scenario with both versions, using the routes that the release declares.
func observe(t *testing.T, release, current *version, round int) (released, now observation) {
	if round == len(observed[release]) {
		routes, err := release.source(t).Routes()
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		wg.Go(func() { now = runScenario(t.Context(), current, routes) })
		released = runUntilComplete(t.Context(), release, routes)
		wg.Wait()
		observed[release] = append(observed[release], [2]observation{released, now})
	}
	released, now = observed[release][round][0], observed[release][round][1]
	if released.err != nil {
		t.Fatalf("the scenario failed with release %s: %v", release.name, released.err)
	}
	return released, now
}

// runUntilComplete repeats a run in which a step failed, as one can when the machine
// stalls. An incomplete run of a release would demand too little of the working tree.
func runUntilComplete(ctx context.Context, v *version, routes []Route) (o observation) {
	for range 3 {
		if o = runScenario(ctx, v, routes); o.err == nil {
			break
		}
	}
	return o
}
