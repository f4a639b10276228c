//go:build system

package system

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/test/compat/releases"
)

// spreadTopic has 1,000 records in ten partitions. With one replica, reading it needs every node.
type spreadTopic struct {
	t    *testing.T
	name string
	kcat []string // the arguments that reach the cluster
}

func (s spreadTopic) write() {
	s.t.Helper()
	for partition := range 10 {
		args := slices.Concat(s.kcat, []string{"-P", "-t", s.name, "-p", fmt.Sprint(partition), "-X", "acks=all"})
		command(s.t, string(composeLines(100)), "kcat", args...)
	}
}

func (s spreadTopic) check() {
	s.t.Helper()
	read := command(s.t, "", "kcat", slices.Concat(s.kcat, []string{"-C", "-t", s.name, "-e", "-q"})...)
	got := slices.Sorted(strings.Lines(string(read)))
	want := slices.Sorted(strings.Lines(strings.Repeat(string(composeLines(100)), 10)))
	if !slices.Equal(got, want) {
		s.t.Fatalf("%s has %d records, which are not the %d written", s.name, len(got), len(want))
	}
}

func (c *composeCluster) writeSpread(name string, factor int) spreadTopic {
	c.t.Helper()
	c.run(time.Minute, harness.Binary(c.t, "raftsman"), "topic", "create", name, "--partitions", "10", "--replication-factor", fmt.Sprint(factor), "--brokers", c.brokers())
	topic := spreadTopic{t: c.t, name: name, kcat: []string{"-b", c.kafka}}
	topic.write()
	return topic
}

// awaitNodes waits for a healthy cluster of exactly these nodes.
func (c *composeCluster) awaitNodes(ids ...int) {
	c.t.Helper()
	waitFor(c.t, fmt.Sprint("nodes ", ids), 2*time.Minute, func() bool { return slices.Equal(slices.Sorted(maps.Keys(c.nodes())), ids) })
	c.waitHealth()
	waitFor(c.t, "the gateway", time.Minute, func() bool {
		_, err := c.output(time.Minute, harness.Binary(c.t, "raftsman"), "healthcheck", "--http", c.http)
		return err == nil
	})
}

func (c *composeCluster) awaitLog(text string) {
	c.t.Helper()
	waitFor(c.t, "a worker to log "+text, time.Minute, func() bool {
		return strings.Contains(c.try(time.Minute, "docker-compose", "logs", "--no-color", "worker"), text)
	})
}

// TestComposeKeepsRecords removes all containers and starts new ones, with each number of workers.
func TestComposeKeepsRecords(t *testing.T) {
	t.Parallel()
	c := newCompose(t, "raftsman-test-down")
	c.compose("up", "-d")
	c.awaitNodes(1, 2, 3)
	ofThree := c.writeSpread("of-three", 3)
	c.compose("down")
	c.compose("up", "-d")
	c.awaitNodes(1, 2, 3)
	ofThree.check()

	c.compose("up", "-d", "--scale", "worker=5")
	c.awaitNodes(1, 2, 3, 4, 5)
	ofFive := c.writeSpread("of-five", 1)
	c.compose("down", "-t", "0")
	c.compose("up", "-d") // the operator forgets the number
	c.awaitLog("raise WORKERS in .env")
	c.env = append(c.env, "WORKERS=5")
	c.compose("up", "-d")
	c.awaitNodes(1, 2, 3, 4, 5)
	ofThree.check()
	ofFive.check()

	// Compose removes the last container, which does not run the decommissioned node.
	var remaining []int
	first := c.workers()[0]
	for id, peer := range c.nodes() {
		if peer == first.IP+":7070" {
			c.decommission(id)
		} else {
			remaining = append(remaining, id)
		}
	}
	slices.Sort(remaining)
	c.compose("up", "-d", "--scale", "worker=4")
	c.awaitNodes(remaining...)
	c.compose("up", "-d")
	c.awaitNodes(append(remaining, 6)...)
	ofThree.check()
	ofFive.check()
}

// TestComposeCopiesAnonymousVolumes upgrades the last release whose workers had anonymous volumes.
func TestComposeCopiesAnonymousVolumes(t *testing.T) {
	t.Parallel()
	all, err := releases.List(filepath.Join("..", ".."))
	expect.NoError(t, err)
	old := all[slices.IndexFunc(all, func(r releases.Release) bool { return r.Commit == "bcaea37a" })]
	if old.Binary == "" {
		t.Skip("RAFTSMAN_RELEASES leaves this release out")
	}
	c := newCompose(t, "raftsman-test-copy")
	c.build(c.project+":old", filepath.Join(old.Source, "deploy", "Dockerfile.binary"), old.Binary)
	c.run(2*time.Minute, "env", "RAFTSMAN_IMAGE="+c.project+":old", "docker-compose", "-f", filepath.Join(old.Source, "docker-compose.yml"), "up", "-d", "--scale", "worker=5")
	var volumes []string
	for _, w := range c.workers() {
		volumes = append(volumes, strings.TrimSpace(string(c.docker("inspect", "-f", "{{range .Mounts}}{{.Name}}{{end}}", w.ID))))
	}
	t.Cleanup(func() {
		c.remove()
		c.try(time.Minute, "docker", append([]string{"volume", "rm", "-f"}, volumes...)...)
	})
	c.awaitNodes(1, 2, 3, 4, 5)
	before := c.writeSpread("before", 1)

	// The operator misses the step, first with the old containers and then without them.
	c.compose("up", "-d")
	c.awaitLog("run deploy/copy-volumes.sh")
	c.compose("down")
	c.compose("up", "-d")
	c.awaitLog("holds none of its nodes")

	// The volumes are named, so that the script reads no others of this machine.
	foreign := strings.TrimSpace(string(c.docker("volume", "create")))
	volumes = append(volumes, foreign)
	copyVolumes := func() string { return string(c.run(3*time.Minute, "./deploy/copy-volumes.sh", volumes...)) }
	expect.That(strings.Count(copyVolumes(), "copied node")).Is(t, 5)
	c.compose("up", "-d", "--scale", "worker=5")
	c.awaitNodes(1, 2, 3, 4, 5)
	before.check()

	// A second run must not put the old data over the new.
	after := c.writeSpread("after", 1)
	expect.That(strings.Count(copyVolumes(), "already runs")).Is(t, 5)
	c.compose("up", "-d", "--scale", "worker=5")
	c.awaitNodes(1, 2, 3, 4, 5)
	before.check()
	after.check()
}
