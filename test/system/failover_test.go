//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// leaderIn finds a partition's leader in what `topic describe -o json` printed.
func leaderIn(out string, partition int) int {
	var topic struct {
		Details []struct {
			Partition int `json:"partition"`
			Leader    int `json:"leader"`
		} `json:"partition_details"`
	}
	if json.Unmarshal([]byte(out), &topic) != nil {
		return 0
	}
	for _, p := range topic.Details {
		if p.Partition == partition && p.Leader > 0 {
			return p.Leader
		}
	}
	return 0
}

// repetitions is a count that RAFTSMAN_REPEAT multiplies, for long runs.
func repetitions(n int) int {
	if m, err := strconv.Atoi(os.Getenv("RAFTSMAN_REPEAT")); err == nil && m > 0 {
		return n * m
	}
	return n
}

// TestLeaderKilled kills the leader of a partition under an idempotent producer,
// ten times over: every acknowledged number is there once and in order. It
// prints the longest times without an acknowledgement; TestFailoverTime in test/simulation
// checks the bounds.
func TestLeaderKilled(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 10*time.Second)
	c.create("numbers", 1)
	l := startLoad(t, c.Kafka, "numbers")
	waitFor(t, "acknowledgements", 10*time.Second, func() bool { return l.ackedSince(time.Time{}) > 200 })
	var gaps []time.Duration
	for i := range repetitions(10) {
		var leader int
		waitFor(t, "a leader", 10*time.Second, func() bool {
			leader = c.leader("numbers", 0)
			return leader > 0
		})
		at := time.Now()
		c.Node(leader).MustKill()
		c.Node(leader).MustStart()
		waitFor(t, "acknowledgements after the kill", 30*time.Second, func() bool {
			return l.ackedSince(at.Add(50*time.Millisecond)) > 500
		})
		gaps = append(gaps, l.longestGap(at))
		t.Logf("kill %d: node %d, longest time without an acknowledgement %v", i+1, leader, gaps[i].Round(time.Millisecond))
		c.WaitReady(leader)
		if gaps[i] > time.Second {
			c.logSince(at)
		}
	}
	l.finish(t)
	l.verify(t, c.Kafka)
	t.Logf("median of the longest times without an acknowledgement: %v", median(gaps).Round(time.Millisecond))
}

// logSince shows what the nodes logged from a moment on.
func (c *cluster) logSince(at time.Time) {
	c.t.Helper()
	from := "time=" + at.UTC().Format("2006-01-02T15:04:05.000")
	for _, p := range c.Nodes {
		for _, line := range strings.Split(p.Output(), "\n") {
			if line > from {
				c.t.Log(p.Name, line)
			}
		}
	}
}

// TestWinnerKilled: another node wins once the lease has run out, and topics can
// be created again.
func TestWinnerKilled(t *testing.T) {
	t.Parallel()
	ttl := 5 * time.Second
	c := startCluster(t, 3, ttl)
	old := c.winner()
	c.Node(old).MustKill()
	at := time.Now()
	waitFor(t, "another winner", 10*ttl, func() bool { w := c.winner(); return w > 0 && w != old })
	t.Logf("node %d won %v after node %d was killed (wanted: within %v)", c.winner(), time.Since(at).Round(time.Millisecond), old, ttl+2*time.Second)
	c.createWith("after", "--replication-factor", "2")
	if c.leader("after", 0) == 0 {
		t.Error("the new topic has no leader")
	}
}

func (c *cluster) createWith(topic string, args ...string) {
	c.t.Helper()
	if out, err := c.raftsman(append([]string{"topic", "create", topic}, args...)...); err != nil {
		c.t.Fatalf("create %s: %v\n%s", topic, err, out)
	}
	waitFor(c.t, "a leader of "+topic, 20*time.Second, func() bool { return c.leader(topic, 0) > 0 })
}

// TestWinnerPaused stops the winner for twice its lease's life: another one wins,
// and the old one writes nothing more when it goes on.
func TestWinnerPaused(t *testing.T) {
	t.Parallel()
	ttl := 3 * time.Second
	c := startCluster(t, 3, ttl)
	old := c.winner()
	waitFor(t, "the controller to know it", 20*time.Second, func() bool {
		return strings.Contains(c.Node(old).Output(), "this node is the controller")
	})
	c.Node(old).MustSignal(syscall.SIGSTOP)
	at := time.Now()
	waitFor(t, "another winner", 10*ttl, func() bool { w := c.winner(); return w > 0 && w != old })
	// A topic whose placement the paused winner has not seen; it would place it
	// too when it goes on, if it were not fenced.
	c.createWith("meanwhile", "--replication-factor", "2")
	before := c.etcdctl("get", "--prefix", "/raftsman/default/assignments/")
	waitFor(t, "twice the lease's life", 10*ttl, func() bool { return time.Since(at) > 2*ttl })
	c.Node(old).MustSignal(syscall.SIGCONT)
	waitFor(t, "the old winner to be a candidate again", 20*time.Second, func() bool {
		return strings.Contains(c.etcdctl("get", "--prefix", "/raftsman/default/leader/"), fmt.Sprintf(`{"node":%d,`, old)) && c.winner() != old
	})
	c.WaitReady(old)
	waitFor(t, "the refused transaction", 20*time.Second, func() bool {
		return strings.Contains(c.Node(old).Output(), "transaction refused")
	})
	if after := c.etcdctl("get", "--prefix", "/raftsman/default/assignments/"); after != before {
		t.Errorf("assignments changed:\n%s\nwas\n%s", after, before)
	}
	for _, line := range strings.Split(c.Node(old).Output(), "\n") {
		if strings.Contains(line, "controller") {
			t.Log(line)
		}
	}
}
