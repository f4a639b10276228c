//go:build simulation

package simulation

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/torture/check"
)

// TestSimulation runs schedules of an hour each, or of less if less is asked for:
// RAFTSMAN_HOURS of them, from RAFTSMAN_SEED on. A run that was ended goes on where it
// was with the next seed.
func TestSimulation(t *testing.T) {
	seed, hours := testseed.For(t), 0.05
	if v := os.Getenv("RAFTSMAN_HOURS"); v != "" {
		var err error
		if hours, err = strconv.ParseFloat(v, 64); err != nil {
			t.Fatal(err)
		}
	}
	began := time.Now()
	var records, observed int64
	var faults int
	actions := map[string]int{}
	var simulated time.Duration
	for left := time.Duration(hours * float64(time.Hour)); left > 0 && !t.Failed(); left -= time.Hour {
		length := min(left, time.Hour)
		report := one(t, seed, length)
		if report == nil {
			break
		}
		seed++
		simulated += length
		records, observed, faults = records+report.Records, observed+report.Observed, faults+report.Faults
		fmt.Fprintf(os.Stderr, "%.2f simulated hours, %d records acknowledged, %d read, %d faults, %.0f s; next seed %d\n",
			simulated.Hours(), records, observed, faults, time.Since(began).Seconds(), seed)
		for name, n := range report.Steps {
			actions[name] += n
		}
		for name, n := range report.Operations {
			if strings.HasPrefix(name, "share-") {
				actions[name] += n
			}
		}
		if s := report.Shares; s != nil {
			actions["shares: records acquired"] += s.Acquired
			actions["shares: records accepted"] += s.Accepted
			actions["shares: records released"] += s.Released
			actions["shares: records rejected"] += s.Rejected
			actions["shares: records renewed"] += s.Renewed
			actions["shares: dead letters"] += s.DeadLetters
		}
		if t := report.Tiering; t != nil {
			actions["tiering: segments uploaded"] += t.Uploaded
			actions["tiering: segments deleted"] += t.Deleted
			actions["tiering: cold reads"] += t.ColdReads
			actions["tiering: objects verified"] += t.Verified
			actions["tiering: objects unnamed"] += t.Unnamed
		}
	}
	for _, name := range slices.Sorted(maps.Keys(actions)) {
		fmt.Fprintf(os.Stderr, "%6d %s\n", actions[name], name)
	}
}

// TestFailsWhenStopped: a node that ends with an error is noticed, though it was told to end.
func TestFailsWhenStopped(t *testing.T) {
	r := &running{done: make(chan struct{}), err: errors.New("it has failed")}
	r.stop = func() { close(r.done) }
	c := &cluster{nodes: []*member{{at: 1, runs: r}}}
	if _, _, err := c.restart(t.Context(), rand.New(rand.NewPCG(1, 0))); err == nil || c.died() == nil {
		t.Errorf("stopped with %v, and died with %v", err, c.died())
	}
}

// one runs a schedule. Its history is kept unless all is well.
func one(t *testing.T, seed uint64, length time.Duration) (report *check.Report) {
	path := filepath.Join(os.TempDir(), fmt.Sprintf("raftsman-simulation-%d.jsonl", seed))
	if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	dir := t.TempDir()
	// Pooled objects have channels, which belong to the bubble that they were made in.
	runtime.GC()
	runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		var err error
		if report, err = schedule(t.Context(), seed, length, dir, path); err != nil {
			t.Error(err)
		}
	})
	runtime.GC()
	runtime.GC()
	if report != nil {
		for _, v := range report.Violations {
			t.Errorf("%s at %s/%d, offset %d, after %s: %s", v.Kind, v.Topic, v.Partition, v.Offset, time.Duration(v.T), v.Text)
		}
	}
	if t.Failed() {
		t.Errorf("seed %d; the history is in %s; again: %s", seed, path, command(seed, length))
		return report
	}
	if err := os.Remove(path); err != nil {
		t.Error(err)
	}
	return report
}
