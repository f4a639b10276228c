//go:build system

package system

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// confined is a cluster of three nodes with default settings. Each has a small volume and a container,
// so that the kernel enforces its memory limit. The nodes' processes are Docker's clients.
type confined struct{ *cluster }

const confinedImage = "raftsman-test-confined"

func confinedName(id int) string { return fmt.Sprintf("%s-%d", confinedImage, id) }

// startConfined is for tests that are not parallel.
func startConfined(t *testing.T, volume, memory int64, env, flags []string) confined {
	t.Helper()
	t.Setenv("TMPDIR", diskTemp) // a volume in memory would count against the limit
	c := confined{newCluster(t)}
	c.Env = child.Environ()
	disks := []*disk{newDisk(t, volume, ""), newDisk(t, volume, ""), newDisk(t, volume, "")}
	remove := func() { // they may not exist
		_, _ = tryRun(time.Minute, "docker", "rm", "--force", confinedName(1), confinedName(2), confinedName(3))
		_, _ = tryRun(time.Minute, "docker", "rmi", confinedImage)
	}
	remove() // of a run that was killed
	t.Cleanup(remove)
	emptyArchive := strings.Repeat("\x00", 1024)
	command(t, emptyArchive, "docker", "import", "-", confinedImage)
	c.SpawnEtcd(1, "http")
	for i, d := range disks {
		args := []string{"docker", "run", "--rm", "--name", confinedName(i + 1), "--network", "host",
			"--memory", fmt.Sprint(memory), "--memory-swap", fmt.Sprint(memory),
			"--volume", harness.Binary(t, "raftsman") + ":/raftsman:ro", "--volume", d.dir + ":/volume"}
		for _, variable := range env {
			args = append(args, "--env", variable)
		}
		p := c.AddNode("/raftsman", "/volume/data", flags...)
		p.Args = slices.Concat(args, []string{confinedImage}, p.Args)
	}
	c.StartAll()
	for id := 1; id <= len(c.Nodes); id++ {
		if limit := c.inspect(id, ".HostConfig.Memory"); limit != memory {
			t.Fatalf("Docker cannot limit memory here: node %d has the limit %d", id, limit)
		}
	}
	waitFor(t, "all nodes to see each other registered", time.Minute, func() bool {
		return c.each(func(i clusterInfo) bool { return len(i.Nodes) == len(c.Nodes) })
	})
	return c
}

// inspect returns a number from the description of a node's container.
func (c confined) inspect(id int, field string) int64 {
	c.t.Helper()
	n, err := strconv.ParseInt(mustRun(c.t, time.Minute, "docker", "inspect", "--format", "{{json "+field+"}}", confinedName(id)), 10, 64)
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func (c confined) kill(id int) {
	c.t.Helper()
	c.logPeaks(fmt.Sprintf("before node %d is killed", id))
	mustRun(c.t, time.Minute, "docker", "kill", confinedName(id))
	<-c.Node(id).Done()
}

// logPeaks logs each node's peak memory since its start. It fails if a node has ended, as one does
// that exceeds its limit.
func (c confined) logPeaks(when string) {
	c.t.Helper()
	c.running()
	var peaks []int64
	for id := 1; id <= len(c.Nodes); id++ {
		peaks = append(peaks, peakRSS(c.t, int(c.inspect(id, ".State.Pid")))/mebi)
	}
	c.t.Logf("peak RSS %s: %d MiB", when, peaks)
}
