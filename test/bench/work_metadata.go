package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// changePause separates metadata changes, so that a node handles each one alone.
const changePause = 20 * time.Millisecond

// alter changes a setting of the topic that has all partitions.
func alter(ctx context.Context, e *env) (figures, error) {
	return e.changeCost(ctx, changePause, func(i int) error {
		setting := kadm.AlterConfig{Name: "retention.ms", Value: kadm.StringPtr(strconv.Itoa(1e9 + i))}
		results, err := e.client.adm.AlterTopicConfigs(ctx, []kadm.AlterConfig{setting}, topic)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		return err
	})
}

// smallTopics is how many topics alterAmongMany adds for each partition of the workload.
const smallTopics = 1000

// alterAmongMany is alter beside many topics of one partition.
func alterAmongMany(ctx context.Context, e *env) (figures, error) {
	if most := maxPartitions / smallTopics; e.partitions > most {
		return nil, fmt.Errorf("the number after the colon counts thousands of topics: give at most %d", most)
	}
	names := make([]string, e.partitions*smallTopics)
	for i := range names {
		names[i] = fmt.Sprint("small-", i)
	}
	for some := range slices.Chunk(names, smallTopics) {
		if err := e.ps.until(ctx, "the small topics", 5*time.Minute, func(ctx context.Context) error { return e.createSmall(ctx, some) }); err != nil {
			return nil, err
		}
	}
	return alter(ctx, e)
}

// createSmall creates topics of one partition, and returns nil if all have leaders. It may be repeated.
func (e *env) createSmall(ctx context.Context, names []string) error {
	created, err := e.client.adm.CreateTopics(ctx, 1, e.client.replicas, nil, names...)
	if err = cmp.Or(err, created.Error()); !errors.Is(err, kerr.TopicAlreadyExists) {
		return err
	}
	topics, err := e.client.adm.ListTopics(ctx, names...)
	for _, name := range names {
		if p, ok := topics[name].Partitions[0]; !ok || p.Leader < 0 {
			return cmp.Or(err, fmt.Errorf("%s has no leader", name))
		}
	}
	return err
}

// createAndDelete creates a topic of one partition, and deletes it with the next change.
func createAndDelete(ctx context.Context, e *env) (figures, error) {
	return e.changeCost(ctx, time.Second, func(i int) (err error) {
		if name := fmt.Sprint("small-", i/2); i%2 == 0 {
			_, err = e.client.adm.CreateTopic(ctx, 1, e.client.replicas, nil, name)
		} else {
			_, err = e.client.adm.DeleteTopic(ctx, name)
		}
		return err
	})
}

// changeCost makes changes for a round, and then leaves the nodes idle for as long. Its figures are for
// one change and all nodes together.
func (e *env) changeCost(ctx context.Context, pause time.Duration, change func(i int) error) (figures, error) {
	if err := pass(ctx, e.cfg.settle); err != nil {
		return nil, err
	}
	changes := 0
	busy, err := e.nodeCost(func() (err error) {
		for end := time.Now().Add(e.cfg.round); err == nil && time.Now().Before(end); changes++ {
			err = errors.Join(change(changes), pass(ctx, pause))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	idle, err := e.nodeCost(func() error { return pass(ctx, busy.elapsed) })
	n := float64(changes)
	return figures{
		"change_ms": millis(busy.cpu-idle.cpu) / n, "change_ms.gross": millis(busy.cpu) / n, "change_kib": float64(busy.written) / 1024 / n,
	}, err
}

// nodeCost is what all nodes have used.
type nodeCost struct {
	elapsed, cpu time.Duration
	written      int64 // bytes, to files
}

func (e *env) nodeCost(work func() error) (nodeCost, error) {
	before, err := e.nodeTotals()
	if err != nil {
		return nodeCost{}, err
	}
	began := time.Now()
	if err := e.measure(work); err != nil {
		return nodeCost{}, err
	}
	after, err := e.nodeTotals()
	return nodeCost{time.Since(began), after.cpu - before.cpu, after.written - before.written}, err
}

// nodeTotals reads the threads' CPU time in nanoseconds, because takeSample counts in steps of 10 ms.
func (e *env) nodeTotals() (total nodeCost, err error) {
	for pid, role := range e.ps.roles() {
		if role != "node" {
			continue
		}
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
		if len(threads) == 0 {
			return total, fmt.Errorf("process %d has no schedstat in /proc: it has ended, or the kernel lacks CONFIG_SCHED_INFO", pid)
		}
		for _, name := range threads {
			ns, _ := numberAfter(name, "") // 0 if the thread has ended
			total.cpu += time.Duration(ns)
		}
		written, err := numberAfter(fmt.Sprintf("/proc/%d/io", pid), "\nwrite_bytes:")
		if err != nil {
			return total, err
		}
		total.written += written
	}
	return total, nil
}

// numberAfter returns the number that follows a label in a file.
func numberAfter(file, label string) (n int64, err error) {
	text, err := os.ReadFile(file)
	if err == nil {
		_, rest, _ := strings.Cut(string(text), label)
		_, err = fmt.Sscan(rest, &n)
	}
	return n, err
}
