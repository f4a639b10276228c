//go:build simulation

package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/torture"
	"github.com/raftsman/raftsman/internal/torture/operator"
	"github.com/raftsman/raftsman/pkg/node"
)

const (
	// sweepVariable is a regular expression that selects generated faults.
	sweepVariable = "RAFTSMAN_SWEEP"
	faultVariable = "RAFTSMAN_FAULT"
	// Two faults that are not generated: none, whose run takes the census, and the yardstick itself.
	noFault, stopped = "none", "stopped"
	reachedPrefix    = "reached: "
)

// examples are swept by default. Each needs another way of stepping aside.
var examples = []string{
	stopped, "object:all:server-error", "object:ReadRange:not-found", "object:Upload:hang", "file:segment:open:EACCES", "file:segment:read:hang",
	"etcd-call:all:refused", "etcd-call:Txn:denied", "etcd-call:Watch:hang", "flag:offsets-retention:differs:from-start",
}

// TestSweep gives one of three nodes each generated fault that it can meet, in a cluster of its own.
func TestSweep(t *testing.T) {
	names := examples
	if pattern := os.Getenv(sweepVariable); pattern != "" {
		wanted, err := regexp.Compile(pattern)
		if err != nil {
			t.Fatalf("%s: %v", sweepVariable, err)
		}
		names = slices.DeleteFunc(reachedFaults(t), func(name string) bool { return !wanted.MatchString(name) })
	}
	if len(names) == 0 {
		t.Fatalf("%s matches no fault that a node can meet", sweepVariable)
	}
	queue := make(chan string)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for name := range queue {
				if _, err := runFault(t, name); err != nil {
					t.Error(err)
				} else {
					t.Log("valid:", name)
				}
			}
		})
	}
	for _, name := range names {
		queue <- name
	}
	close(queue)
	workers.Wait()
	t.Logf("swept %d faults", len(names))
}

func reachedFaults(t *testing.T) []string {
	output, err := runFault(t, noFault)
	if err != nil {
		t.Fatal(err)
	}
	names := []string{stopped}
	for line := range strings.Lines(output) {
		if _, name, ok := strings.Cut(line, reachedPrefix); ok {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

// runFault runs TestFault in a new process.
func runFault(t *testing.T, name string) (string, error) {
	var output bytes.Buffer
	seed := testseed.For(t)
	err := simtest.Simulation{Test: "^TestFault$", Seed: seed, Timeout: 2 * time.Hour, Env: []string{faultVariable + "=" + name}}.Run(io.MultiWriter(&output, logOutput()))
	if err != nil {
		err = fmt.Errorf("%s: %w\n%.3000s\nto repeat it: RAFTSMAN_SEED=%d make sweep FAULTS='^%s$'", name, err, logLine.ReplaceAll(output.Bytes(), nil), seed, name)
	}
	return output.String(), err
}

// sweptSite has one impairment.
type sweptSite struct {
	*cluster
	impairment torture.Impairment
}

func (s sweptSite) Impairments() map[string][]torture.Impairment {
	return map[string][]torture.Impairment{"one": {s.impairment}}
}

// TestFault is the process that runFault starts.
func TestFault(t *testing.T) {
	name := os.Getenv(faultVariable)
	if name == "" {
		t.Skip("TestSweep runs this one")
	}
	seed, dir := testseed.For(t), t.TempDir()
	inSimulatedTime(t, func(t *testing.T) {
		store, objects, err := torture.NewStore(vfs.NewMem(), "/store")
		if err != nil {
			t.Fatal(err)
		}
		c, err := start(3, 1, seed, dir, func(cfg *node.Config) {
			// On a large node, the scrubber takes days to find what a client finds at once.
			cfg.ObjectStore, cfg.ShardsPerNode, cfg.ScrubPause = objects, 1, 24*time.Hour
		})
		if err != nil {
			t.Fatal(err)
		}
		c.store = store
		target := c.target()
		target.Site = sweptSite{c, c.impairmentNamed(t, name)}
		report, err := torture.RunOnce(t.Context(), torture.Config{
			Seed: seed, Recovery: recovery, History: filepath.Join(dir, historyFile), Nemesis: []string{"impair-one"},
			Logger: slog.New(slog.DiscardHandler), NewOperator: operator.New,
		}, target)
		if err := errors.Join(err, c.close()); err != nil {
			t.Error(err)
		}
		if report != nil {
			for _, v := range report.Violations {
				t.Errorf("%s after %s: %s", v.Kind, time.Duration(v.T).Round(time.Second), v.Text)
			}
			if !t.Failed() && report.Steps["impairment: "+name] != 1 {
				t.Errorf("the operator did %v", report.Steps)
			}
		}
		if name == noFault {
			for _, f := range slices.DeleteFunc(generateFaults(), func(f fault) bool { return !c.census.reaches(f) }) {
				fmt.Println(reachedPrefix + f.String())
			}
		}
		time.Sleep(2 * time.Minute) // so that goroutines end which wait for a timer
	})
}

func (c *cluster) impairmentNamed(t *testing.T, name string) torture.Impairment {
	switch name {
	case noFault:
		return torture.Impairment{Name: name, Begin: func(torture.Node, *rand.Rand) (func() error, error) { return endedBy() }}
	case stopped:
		return torture.Impairment{Name: name, Begin: func(victim torture.Node, rnd *rand.Rand) (func() error, error) {
			return victim.Start, victim.Halt(true, rnd)
		}}
	}
	for _, f := range generateFaults() {
		if f.String() == name {
			imp := c.impairment(f)
			imp.Possible = nil
			return imp
		}
	}
	t.Fatalf("no fault is named %s", name)
	return torture.Impairment{}
}
