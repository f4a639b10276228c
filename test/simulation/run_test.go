//go:build simulation

package simulation

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/pprof"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/torture/check"
)

func TestMain(m *testing.M) {
	simtest.Main(m, "TestSimulation", "TestReplay", "TestSweep", "TestNodesMeetFaultsAtEverySeam", "TestFaultsReachEveryOperation")
}

// inSimulatedTime runs a test, and fails it if it leaves goroutines behind.
func inSimulatedTime(t *testing.T, test func(*testing.T)) {
	if !simtest.Active() {
		// Pooled objects have channels, which belong to the bubble that they were made in.
		runtime.GC()
		runtime.GC()
		synctest.Test(t, test)
		return
	}
	before := runtime.NumGoroutine()
	t.Cleanup(func() {
		time.Sleep(time.Second) // simulated, so every goroutine that can end has ended
		if left := runtime.NumGoroutine() - before; left > 0 && !t.Failed() {
			t.Errorf("%d goroutines are left", left)
			pprof.Lookup("goroutine").WriteTo(t.Output(), 1)
		}
	})
	test(t)
}

// wantedLength returns RAFTSMAN_HOURS.
func wantedLength(t *testing.T) time.Duration {
	text := os.Getenv("RAFTSMAN_HOURS")
	if text == "" {
		return 3 * time.Minute
	}
	hours, err := strconv.ParseFloat(text, 64)
	if err != nil || !(hours >= 0.001 && hours <= 1e6) {
		t.Fatalf("RAFTSMAN_HOURS=%s: use a number between 0.001 and 1000000, such as 0.25", text)
	}
	return time.Duration(hours * float64(time.Hour)).Round(time.Second)
}

// The directory in resultsVariable gets these files.
const resultsVariable, historyFile, reportFile = "RAFTSMAN_RESULTS", "history.jsonl", "report.json"

// TestSchedule is the process that runSchedule starts.
func TestSchedule(t *testing.T) {
	results := os.Getenv(resultsVariable)
	if results == "" {
		t.Skip("other tests run this one")
	}
	seed, length, dir := testseed.For(t), wantedLength(t), t.TempDir()
	t.Logf("%+v", newVariant(seed))
	run := kinds[os.Getenv(kindVariable)]
	if run == nil {
		t.Fatalf("%s=%s: use faults, switches or crowded", kindVariable, os.Getenv(kindVariable))
	}
	inSimulatedTime(t, func(t *testing.T) {
		report, err := run(t.Context(), seed, length, dir, filepath.Join(results, historyFile))
		if report == nil {
			t.Fatal(err)
		}
		for _, v := range report.Violations {
			t.Errorf("%s at %s/%d, offset %d, after %s: %s", v.Kind, v.Topic, v.Partition, v.Offset, time.Duration(v.T), v.Text)
		}
		encoded, encodeErr := json.Marshal(report)
		if err := errors.Join(err, encodeErr, os.WriteFile(filepath.Join(results, reportFile), encoded, 0o600)); err != nil {
			t.Error(err)
		}
	})
}

// outcome is the result of a schedule.
type outcome struct {
	report  *check.Report // nil after a failure
	history string        // the file, which is kept if the test fails
	sum     [sha256.Size]byte
}

// runSchedule runs a schedule in a new process, and fails the test unless it is valid.
// The output also goes to echo.
func runSchedule(t *testing.T, seed uint64, length time.Duration, echo io.Writer, env ...string) (o outcome) {
	results, err := os.MkdirTemp("", fmt.Sprintf("raftsman-simulation-%d-", seed))
	if err != nil {
		t.Error(err)
		return o
	}
	t.Cleanup(func() {
		if !t.Failed() {
			os.RemoveAll(results)
		}
	})
	var output bytes.Buffer
	err = simtest.Simulation{
		Test: "^TestSchedule$", Seed: seed, Timeout: length + 3*time.Hour,
		Env: append(env, resultsVariable+"="+results, fmt.Sprint("RAFTSMAN_HOURS=", length.Hours())),
	}.Run(io.MultiWriter(&output, echo))
	o.history = filepath.Join(results, historyFile)
	history, readErr := os.ReadFile(o.history)
	o.sum = sha256.Sum256(history)
	if err != nil {
		t.Errorf("seed %d: %v\n%s", seed, err, logLine.ReplaceAll(output.Bytes(), nil))
		t.Errorf("the history is %s, with SHA-256 %x; to repeat it: %s", o.history, o.sum, command(seed, length))
		return o
	}
	encoded, err := os.ReadFile(filepath.Join(results, reportFile))
	if err := errors.Join(readErr, err, json.Unmarshal(encoded, &o.report)); err != nil {
		t.Error(err)
	}
	return o
}

var logLine = regexp.MustCompile(`(?m)^time=.*\n`)

// logOutput is where the nodes' logs go.
func logOutput() io.Writer {
	if os.Getenv("RAFTSMAN_TEST_LOG") == "" {
		return io.Discard
	}
	return os.Stderr
}

// one runs a schedule, and returns its report unless it fails.
func one(t *testing.T, seed uint64, length time.Duration) *check.Report {
	o := runSchedule(t, seed, length, logOutput())
	if o.report != nil {
		os.Remove(o.history) // a thousand hours would fill the disk
	}
	return o.report
}

func TestReplay(t *testing.T) {
	if !simtest.Available() {
		t.Skip("needs the overlay of internal/testkit/simgo")
	}
	for seed, length := range schedules(t) {
		replay(t, seed, length)
	}
}

// replay is one, but runs the schedule twice at once. The second run logs everything, and collects garbage more often.
func replay(t *testing.T, seed uint64, length time.Duration) *check.Report {
	second := make(chan outcome)
	go func() { second <- runSchedule(t, seed, length, io.Discard, "RAFTSMAN_TEST_LOG=debug", "GOGC=120") }()
	a, b := runSchedule(t, seed, length, logOutput()), <-second
	fmt.Printf("%x  seed %d, first run\n%x  seed %d, second run\n", a.sum, seed, b.sum, seed)
	if a.sum != b.sum {
		t.Errorf("seed %d does not replay: diff %s %s", seed, a.history, b.history)
	}
	return a.report
}

// schedules yields a seed and a length for each hour of RAFTSMAN_HOURS, until the test fails.
func schedules(t *testing.T) iter.Seq2[uint64, time.Duration] {
	return func(yield func(uint64, time.Duration) bool) {
		seed := testseed.For(t)
		for left := wantedLength(t); left > 0 && !t.Failed() && yield(seed, min(left, time.Hour)); left -= time.Hour {
			seed++
		}
	}
}
