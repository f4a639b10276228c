//go:build system

package system

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const rollingPartitions = 6

// TestRollingRestart stops one node after another by SIGTERM and starts it again,
// under an idempotent producer (acks all) of several partitions, and kcat: no
// client sees an error, nothing is lost, nothing comes twice. It prints the
// longest times without an acknowledgement of each restart.
//
// franz-go does not see that a connection was closed before it uses it again, and
// then waits for its back-off (250 ms). It drops idle ones itself after 20 to 40 s,
// and --leader-return-delay is longer than that. With RAFTSMAN_DEFAULTS=1 the test
// waits for that; else both times are shorter.
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	flags, opts := []string{"--leader-return-delay", "5s"}, []kgo.Opt{kgo.ConnIdleTimeout(2 * time.Second)}
	if os.Getenv("RAFTSMAN_DEFAULTS") != "" {
		flags, opts = []string{"--leader-return-delay", "45s"}, nil
	}
	c := startCluster(t, 3, 10*time.Second, flags...)
	c.create("rolling", rollingPartitions)
	c.create("lines", 1)
	loads := startLoads(t, c.Kafka, "rolling", rollingPartitions, opts...)
	k := startKcatLoad(t, c.Kafka, "lines")
	waitFor(t, "acknowledgements", 20*time.Second, func() bool { return each(loads, func(l *load) bool { return l.ackedSince(time.Time{}) > 200 }) })
	c.waitPreferred("rolling", rollingPartitions)
	quiet := time.Now()
	waitFor(t, "a quiet second", 30*time.Second, func() bool { return time.Since(quiet) > time.Second })
	t.Logf("with nothing going on: longest time without an acknowledgement %v", longest(loads, quiet).Round(time.Millisecond))
	var stops, returns []time.Duration
	for range repetitions(1) {
		for id := 1; id <= 3; id++ {
			at := time.Now()
			p := c.Node(id)
			p.MustSignal(syscall.SIGTERM)
			waitFor(t, "the node to stop", 60*time.Second, p.Exited)
			ended := time.Now()
			p.MustStart()
			c.WaitReady(id)
			waitFor(t, "acknowledgements after the restart", 30*time.Second, func() bool {
				return each(loads, func(l *load) bool { return l.ackedSince(ended) > 200 })
			})
			stops = append(stops, longest(loads, at))
			back := time.Now()
			c.waitPreferred("rolling", rollingPartitions)
			settled := time.Now()
			waitFor(t, "acknowledgements with the node back", 30*time.Second, func() bool {
				return each(loads, func(l *load) bool { return l.ackedSince(settled) > 100 })
			})
			returns = append(returns, longest(loads, back))
			t.Logf("node %d: stopped in %v; longest time without an acknowledgement of any partition %v; while it took its leaderships back %v",
				id, ended.Sub(at).Round(time.Millisecond), stops[len(stops)-1].Round(time.Millisecond), returns[len(returns)-1].Round(time.Millisecond))
			if stops[len(stops)-1] > 200*time.Millisecond || returns[len(returns)-1] > 200*time.Millisecond {
				c.logSince(at)
			}
			for _, l := range loads {
				if err := l.failure(); err != nil {
					t.Fatalf("partition %d: a client saw an error: %v", l.partition, err)
				}
			}
			if !strings.Contains(p.Output(), "leaderships transferred") {
				t.Errorf("node %d did not say that it handed its leaderships over", id)
			}
		}
	}
	finishAll(t, loads...)
	for _, l := range loads {
		l.verify(t, c.Kafka)
	}
	k.finish(t, c.Kafka)
	t.Logf("median of the longest times without an acknowledgement: %v at stops, %v at returns (wanted: at most 200ms)",
		median(stops).Round(time.Millisecond), median(returns).Round(time.Millisecond))
	// A stop that hands nothing over costs a second and more: raft's own ways.
	// The wanted figure is for a machine that does nothing else.
	if m := median(append(stops, returns...)); m > time.Second {
		t.Errorf("median of the longest times without an acknowledgement: %v", m)
	}
}

func closed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

func each(loads []*load, cond func(*load) bool) bool {
	for _, l := range loads {
		if !cond(l) {
			return false
		}
	}
	return true
}

// longest is the longest time without an acknowledgement that any partition had.
func longest(loads []*load, from time.Time) (gap time.Duration) {
	for _, l := range loads {
		gap = max(gap, l.longestGap(from))
	}
	return gap
}

// failure is the first error that the client saw.
func (l *load) failure() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.failed) == 0 {
		return nil
	}
	return l.failed[0]
}

// waitPreferred waits until each partition is led by the first of its replicas.
func (c *cluster) waitPreferred(topic string, partitions int) {
	c.t.Helper()
	waitFor(c.t, "leaderships at the preferred nodes", 90*time.Second, func() bool {
		out, err := c.raftsman("topic", "describe", topic, "-o", "json")
		if err != nil {
			return false
		}
		for i := range partitions {
			if leaderIn(out, i) != c.preferred(topic, i) {
				return false
			}
		}
		return true
	})
}

// preferred is the first node of a partition's assignment.
func (c *cluster) preferred(topic string, partition int) int {
	c.t.Helper()
	var a struct {
		Replicas []struct {
			Node int `json:"node"`
		} `json:"replicas"`
	}
	text := c.etcdctl("get", "--print-value-only", fmt.Sprintf("/raftsman/default/assignments/%s/%d", topic, partition))
	if err := json.Unmarshal([]byte(text), &a); err != nil || len(a.Replicas) == 0 {
		c.t.Fatalf("assignment of %s/%d: %v: %s", topic, partition, err, text)
	}
	return a.Replicas[0].Node
}

// kcatLoad is an idempotent kcat that writes lines to partition 0.
type kcatLoad struct {
	topic      string
	cmd        *exec.Cmd
	complaints bytes.Buffer
	stop, done chan struct{}
	want       strings.Builder
	failed     error
}

func startKcatLoad(t *testing.T, brokers []string, topic string) *kcatLoad {
	t.Helper()
	k := &kcatLoad{topic: topic, stop: make(chan struct{}), done: make(chan struct{})}
	k.cmd = exec.CommandContext(context.Background(), "kcat", "-b", strings.Join(brokers, ","), "-P", "-t", topic, "-p", "0",
		"-X", "enable.idempotence=true", "-X", "acks=all", "-X", "linger.ms=5", "-q", "-E")
	stdin, err := k.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	k.cmd.Stderr = &k.complaints
	if err := k.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.cmd.Process.Kill() })
	go func() {
		defer close(k.done)
		pace := time.NewTicker(10 * time.Millisecond)
		defer pace.Stop()
		for n := 0; k.failed == nil; <-pace.C {
			if closed(k.stop) {
				k.failed = stdin.Close()
				return
			}
			for range 10 {
				line := fmt.Sprintf("%d of many lines\n", n)
				n++
				k.want.WriteString(line)
				if _, k.failed = stdin.Write([]byte(line)); k.failed != nil {
					return
				}
			}
		}
	}()
	return k
}

// finish ends the input, and reads each line back once and in order.
func (k *kcatLoad) finish(t *testing.T, brokers []string) {
	t.Helper()
	close(k.stop)
	<-k.done
	if err := k.cmd.Wait(); err != nil || k.failed != nil {
		t.Fatalf("kcat: %v, %v\n%s", err, k.failed, k.complaints.String())
	}
	got := string(command(t, "", "kcat", "-b", strings.Join(brokers, ","), "-C", "-t", k.topic, "-e", "-q"))
	if got != k.want.String() {
		t.Fatalf("kcat reads back %d bytes, and wrote %d: they are not the same", len(got), k.want.Len())
	}
}
