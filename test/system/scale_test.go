//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// count is a number that the environment may set, for larger runs.
func count(t *testing.T, variable string, n int) int {
	t.Helper()
	s := os.Getenv(variable)
	if s == "" {
		return n
	}
	m, err := strconv.Atoi(s)
	if err != nil || m <= 0 {
		t.Fatalf("%s=%q: want a number above 0", variable, s)
	}
	return m
}

// TestManyPartitions creates RAFTSMAN_PARTITIONS partitions with three replicas,
// writes to each, watches what the idle cluster costs, and kills a node: every
// partition takes records again. It prints the times.
func TestManyPartitions(t *testing.T) {
	t.Parallel()
	n := count(t, "RAFTSMAN_PARTITIONS", 300)
	c := startCluster(t, 3, 10*time.Second)

	cl := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
		kgo.RecordDeliveryTimeout(5*time.Minute), kgo.ProducerLinger(0))
	defer cl.Close()

	limit := time.Minute + time.Duration(n)*10*time.Millisecond
	began := time.Now()
	resp, err := kadm.NewClient(cl).CreateTopic(t.Context(), int32(n), 3, nil, "many")
	if err = errors.Join(err, resp.Err); err != nil {
		t.Fatalf("create: %v", err)
	}
	t.Logf("%d partitions: CreateTopics answered after %v", n, time.Since(began).Round(time.Millisecond))
	writeEach(t, cl, "many", n, limit)
	t.Logf("%d partitions: created, and each took a record, after %v (wanted for 1,000: 30s)", n, time.Since(began).Round(time.Millisecond))

	again := time.Now()
	writeEach(t, cl, "many", n, limit)
	t.Logf("each took another record within %v", time.Since(again).Round(time.Millisecond))

	if n >= 1000 { // of fewer it says nothing
		t.Logf("idle: %s of a core (wanted for 1,000: at most 0.03 each)", c.settle(t))
	}

	for round := range repetitions(2) {
		victim := 1 + round%3
		c.Node(victim).MustKill()
		at := time.Now()
		slowest := writeEach(t, cl, "many", n, limit)
		t.Logf("node %d killed: each of %d partitions took a record after %v (slowest %d; wanted: 1s)", victim, n, time.Since(at).Round(time.Millisecond), slowest)
		c.Restart(victim)
		writeEach(t, cl, "many", n, limit)
	}
}

// writeEach writes a record to each partition at once, and returns the one that
// was answered last.
func writeEach(t *testing.T, cl *kgo.Client, topic string, n int, limit time.Duration) (slowest int32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var (
		mu   sync.Mutex
		errs []error
		wg   sync.WaitGroup
	)
	wg.Add(n)
	for i := range n {
		cl.Produce(ctx, &kgo.Record{Topic: topic, Partition: int32(i), Value: []byte("here")}, func(r *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			if slowest = int32(i); err != nil {
				errs = append(errs, fmt.Errorf("partition %d: %w", i, err))
			}
			wg.Done()
		})
	}
	wg.Wait()
	if len(errs) > 0 {
		t.Fatalf("%d of %d partitions took no record; first: %v", len(errs), n, errs[0])
	}
	return slowest
}

// settle measures the CPU that each node uses while nobody asks for anything:
// the least of some windows, since a cluster that was just loaded is not idle.
func (c *cluster) settle(t *testing.T) string {
	t.Helper()
	window := 10 * time.Second
	best := make([]float64, len(c.Nodes))
	for range 3 {
		before := make([]time.Duration, len(c.Nodes))
		for i, p := range c.Nodes {
			before[i] = cpuTime(t, p)
		}
		began := time.Now()
		select {
		case <-time.After(window):
		case <-t.Context().Done():
		}
		for i, p := range c.Nodes {
			used := (cpuTime(t, p) - before[i]).Seconds() / time.Since(began).Seconds()
			if best[i] == 0 || used < best[i] {
				best[i] = used
			}
		}
	}
	var out []string
	for i, v := range best {
		out = append(out, fmt.Sprintf("node %d %.3f", i+1, v))
	}
	return strings.Join(out, ", ")
}

// cpuTime is the time that a process has used, by all its threads.
func cpuTime(t *testing.T, p *harness.Process) time.Duration {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.PID()))
	if err != nil {
		t.Fatal(err)
	}
	// After the name, which may hold anything: state is field 3, utime 14, stime 15.
	fields := strings.Fields(string(b[strings.LastIndexByte(string(b), ')')+1:]))
	user, err1 := strconv.ParseInt(fields[11], 10, 64)
	system, err2 := strconv.ParseInt(fields[12], 10, 64)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatalf("/proc/stat of %s: %v", p.Name, err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond // USER_HZ is 100 everywhere
}
