//go:build system

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// cloning is a cluster on XFS under a load whose batches are large enough to be cloned.
type cloning struct{ *power }

// startCloning returns when all nodes clone. The log is small, so that acknowledged records soon depend on the segments.
func startCloning(t *testing.T, bytes int64) cloning {
	t.Helper()
	seed, rnd := seeded(t)
	disks := []*disk{newXFS(t, bytes), newXFS(t, bytes), newXFS(t, bytes)}
	c := startOn(t, disks, "--wal-size-limit", "33554432", "--segment-bytes", "4194304", "--min-free-disk", "67108864")
	x := cloning{&power{T: t, c: c, disks: disks, rnd: rnd, load: startSpread(t, c.Kafka, seed)}}
	x.load.large.Store(true)
	x.topic("wide", 4, false, false)
	x.topic("alone", 1, false, false, "--config", "raftsman.shared=false")
	x.awaitClones(8 * mebi)
	return x
}

var clonedMetric = regexp.MustCompile(`(?m)^raftsman_wal_bytes_cloned_total (\S+)$`)

// cloned returns how many bytes a node has cloned since its start.
func (x cloning) cloned(id int) (bytes float64) {
	if m := clonedMetric.FindStringSubmatch(x.c.page(id, "/metrics")); m != nil {
		bytes, _ = strconv.ParseFloat(m[1], 64) // 0 fails whoever waits for it
	}
	return bytes
}

// awaitClones waits until each node has cloned so many more bytes.
func (x cloning) awaitClones(bytes int) {
	x.Helper()
	before := []float64{x.cloned(1), x.cloned(2), x.cloned(3)}
	for i := range before {
		waitFor(x.T, fmt.Sprintf("node %d to clone", i+1), 2*time.Minute, func() bool { return x.cloned(i+1) >= before[i]+float64(bytes) })
	}
}

// sharedExtent matches the first sector on the device of an extent that xfs_io lists as shared.
var sharedExtent = regexp.MustCompile(`(?m)\]: +(\d+)\.\.\d+ +\d+ +0x200[01]$`)

// sharedBlocks returns the device's offsets of the extents that the write-ahead log shares, as the file system reports them.
func (d *disk) sharedBlocks() (offsets []int64) {
	d.t.Helper()
	for _, name := range filesOf(d.t, d.data(), "wal", "*.wal") {
		for _, m := range sharedExtent.FindAllSubmatch(command(d.t, "", "xfs_io", "-r", "-c", "fiemap -v", name), -1) {
			sector, _ := strconv.ParseInt(string(m[1]), 10, 64) // these are digits
			offsets = append(offsets, sector*512)
		}
	}
	return offsets
}

// checkIntact finishes the load, and fails unless all replicas have all records without a repair.
func (x cloning) checkIntact() {
	x.Helper()
	x.load.finish(x.T)
	x.checkReplicas()
	for _, n := range x.c.Nodes {
		for line := range strings.Lines(n.Output()) {
			if strings.Contains(line, "corrupt") && !strings.Contains(line, "segment index") { // indexes are never synced
				x.Errorf("%s: %s", n.Name, line)
			}
		}
	}
}

func (x cloning) checkReplicas() {
	x.Helper()
	waitFor(x.T, "replicas in sync", 2*time.Minute, func() bool { return x.c.allInSync("wide", 3) && x.c.allInSync("alone", 3) })
	x.load.verify(x.T, x.c.Kafka)
	// After many rounds, this takes longer than other commands may.
	verify := exec.CommandContext(x.Context(), harness.Binary(x.T, "raftsman"), "cluster", "verify", "--quiet", "--http", strings.Join(x.c.HTTP, ","))
	verify.Env = child.Environ("RAFTSMAN_BROKERS=" + strings.Join(x.c.Kafka, ","))
	if out, err := verify.CombinedOutput(); err != nil {
		x.Errorf("cluster verify: %v\n%s", err, out)
	}
}

// TestPowerLossWhileCloning cuts the power of all three nodes in each round, while they clone. RAFTSMAN_REPEAT multiplies the
// 12 cuts. Then it copies the data to ext4.
func TestPowerLossWhileCloning(t *testing.T) {
	t.Parallel()
	if !ownMounts(t) {
		return
	}
	rounds := repetitions(4)
	size := 2<<30 + int64(rounds)*128*mebi
	copies := []*disk{newDiskOf(t, "ext4", size, ""), newDiskOf(t, "ext4", size, ""), newDiskOf(t, "ext4", size, "")}
	x := startCloning(t, size)
	shared := 0
	for round := range rounds {
		x.awaitClones(1 + x.rnd.IntN(8*mebi))
		x.off(true, 1, 2, 3)
		x.ends(true, 1, 2, 3)
		for i, d := range x.disks {
			d.remount()
			if len(d.sharedBlocks()) > 0 {
				shared++
			}
			if round == rounds-1 {
				command(t, "", "cp", "-a", d.data(), copies[i].data())
				args := x.c.Node(i + 1).Args
				args[slices.Index(args, d.data())] = copies[i].data()
			}
		}
		x.c.StartAll()
		t.Logf("%d cuts, after %d of which the log shared blocks; %d records acknowledged", 3*(round+1), shared, x.load.acknowledged())
	}
	if shared < rounds {
		t.Errorf("the log shared blocks after only %d of %d cuts", shared, 3*rounds)
	}
	more := x.load.acknowledged() + 200
	waitFor(t, "acknowledgements on ext4", 2*time.Minute, func() bool { return x.load.acknowledged() > more })
	x.checkIntact()
}

// TestBadSharedBlock: one block is both in the log and in a segment. The node gets its records back from the others.
func TestBadSharedBlock(t *testing.T) {
	t.Parallel()
	if !ownMounts(t) {
		return
	}
	x := startCloning(t, 3<<30)
	x.load.finish(t)
	x.c.Node(2).MustKill()
	d := x.disks[1]
	blocks := d.sharedBlocks()
	if len(blocks) == 0 {
		t.Fatal("the log shares no block")
	}
	d.unmount()
	image, err := os.OpenFile(d.image, os.O_WRONLY, 0)
	if err == nil {
		defer image.Close()
		_, err = image.WriteAt(make([]byte, 512), blocks[0])
	}
	if err != nil {
		t.Fatal(err)
	}
	d.mount()
	x.c.Node(2).MustStart()
	waitFor(t, "the node to name the corruption", time.Minute, func() bool { return strings.Contains(x.c.Node(2).Output(), "corrupt at byte") })
	x.c.WaitReady(2)
	x.checkReplicas()
}

// TestDisksFillWhileCloning: another program takes all space while the logs consist of shared files, whose release
// frees nothing. Nodes restart and elect leaders all the same, and clone again when there is space.
func TestDisksFillWhileCloning(t *testing.T) {
	t.Parallel()
	if !ownMounts(t) {
		return
	}
	x := startCloning(t, 3<<30)
	x.awaitClones(32 * mebi)
	for _, d := range x.disks {
		d.reserveAllBut(mebi)
		d.fill(0)
	}
	for id := 1; id <= 3; id++ {
		x.c.nearlyFull(id)
	}
	for id := 1; id <= 3; id++ {
		x.c.Node(id).MustKill()
		x.c.Node(id).MustStart()
		waitFor(t, "a node to come back on a full disk", time.Minute, func() bool { return strings.Contains(x.c.page(id, "/readyz"), "nearly full") })
	}
	waitFor(t, "a leader", time.Minute, func() bool { return x.c.leader("wide", 0) > 0 })
	x.c.running()
	for _, d := range x.disks {
		d.unfill()
	}
	x.awaitClones(8 * mebi)
	x.checkIntact()
}

// reserveAllBut takes a disk's space at once, for the file that fill continues.
func (d *disk) reserveAllBut(leave int64) {
	d.t.Helper()
	f, err := os.Create(filepath.Join(d.dir, "foreign"))
	if err != nil {
		d.t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Fallocate(int(f.Fd()), 0, 0, d.free()-leave); err != nil && err != unix.ENOSPC { // the node writes too
		d.t.Fatal(err)
	}
}
