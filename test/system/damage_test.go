//go:build system

package system

import (
	"encoding/json"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// change writes to a file what edit makes of it.
func change(t *testing.T, name string, edit func(b []byte) []byte) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, edit(b), 0o600); err != nil {
		t.Fatal(err)
	}
}

func flipped(at int) func([]byte) []byte {
	return func(b []byte) []byte {
		b[at] ^= 0x20
		return b
	}
}

// filesOf lists a kind of files of a data directory, oldest first.
func filesOf(t *testing.T, pattern ...string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(pattern...))
	if err != nil || len(names) == 0 {
		t.Fatalf("no %v: %v", pattern, err)
	}
	slices.Sort(names)
	return names
}

// damage is a case of TestDamagedFiles: do changes files below dir, and the node
// must then say all of says: at its end, or, if it runs on without the replica,
// while it runs.
type damage struct {
	name string
	runs bool
	do   func(t *testing.T, dir, otherDir string) (says []string)
}

var damages = []damage{
	{"bit in the middle of the log", false, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "wal", "*.wal")[0]
		at := firstFrame(t, name) + 70
		change(t, name, flipped(at))
		return []string{name, "corrupt at byte", "raftsman debug", "empty data directory"}
	}},
	{"header of a log file", false, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "wal", "*.wal")[0]
		change(t, name, flipped(50))
		return []string{name, "corrupt at byte 0", "raftsman debug"}
	}},
	{"log file cut short", false, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "wal", "*.wal")[0]
		change(t, name, func(b []byte) []byte { return b[:len(b)/2] })
		return []string{name, "corrupt at byte", "raftsman debug"}
	}},
	{"oldest log file missing", false, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "wal", "*.wal")[0]
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
		return []string{name, "the file is missing", "bounds says", "raftsman debug", "empty data directory"}
	}},
	{"newest log files missing", false, func(t *testing.T, dir, _ string) []string {
		names := filesOf(t, dir, "wal", "*.wal")
		name := names[len(names)-1] // prepared; the one before it was written to
		for _, n := range names[max(len(names)-2, 1):] {
			if err := os.Remove(n); err != nil {
				t.Fatal(err)
			}
		}
		return []string{name, "the file is missing", "bounds says", "raftsman debug"}
	}},
	{"bounds of the log missing", false, func(t *testing.T, dir, _ string) []string {
		name := filepath.Join(dir, "wal", "bounds")
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
		return []string{name, "the file is missing"}
	}},
	{"log directory missing", false, func(t *testing.T, dir, _ string) []string {
		if err := os.RemoveAll(filepath.Join(dir, "wal")); err != nil {
			t.Fatal(err)
		}
		return []string{dir, "has lost its wal", "empty directory"}
	}},
	{"log of another node", false, func(t *testing.T, dir, other string) []string {
		if err := os.RemoveAll(filepath.Join(dir, "wal")); err != nil {
			t.Fatal(err)
		}
		command(t, "", "cp", "-a", filepath.Join(other, "wal"), dir)
		return []string{filepath.Join(dir, "wal"), "belongs to", "node 3", "--data-dir"}
	}},
	{"log of a newer format", false, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "wal", "*.wal")[0]
		change(t, name, func(b []byte) []byte {
			b[12] = 9
			n := 36 + int(uint32(b[32])|uint32(b[33])<<8)
			crc := crc32.Checksum(b[12:n], crc32.MakeTable(crc32.Castagnoli))
			b[8], b[9], b[10], b[11] = byte(crc), byte(crc>>8), byte(crc>>16), byte(crc>>24)
			return b
		})
		return []string{name, "format version 9 is not supported"}
	}},
	{"identity missing", false, func(t *testing.T, dir, _ string) []string {
		if err := os.Remove(filepath.Join(dir, "identity.json")); err != nil {
			t.Fatal(err)
		}
		return []string{dir, "no identity.json"}
	}},
	{"bit in a manifest", false, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "manifests", "*.manifests")[0]
		change(t, name, flipped(300))
		return []string{name, "corrupt at byte", "raftsman debug"}
	}},
	{"manifest log missing", true, func(t *testing.T, dir, _ string) []string {
		if err := os.Remove(filesOf(t, dir, "manifests", "*.manifests")[0]); err != nil {
			t.Fatal(err)
		}
		return []string{"replica can't be opened", "the log of manifests is corrupt"}
	}},
	{"segment missing", true, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "partitions", "*", "*", "log", "*.log")[0]
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
		return []string{"replica can't be opened", name, "the file is missing"}
	}},
	{"sealed segment cut short", true, func(t *testing.T, dir, _ string) []string {
		name := filesOf(t, dir, "partitions", "*", "*", "log", "*.log")[0]
		change(t, name, func(b []byte) []byte { return b[:len(b)-9] })
		return []string{"replica can't be opened", name, "corrupt at byte"}
	}},
}

// firstFrame finds where the first frame of a log file is.
func firstFrame(t *testing.T, name string) int {
	t.Helper()
	out := command(t, "", harness.Binary(t, "raftsman"), "debug", "wal", "-o", "json", name)
	var frame struct {
		Kind   string
		Offset int
	}
	line, _, _ := strings.Cut(string(out), "\n")
	if err := json.Unmarshal([]byte(line), &frame); err != nil || frame.Kind != "frame" {
		t.Fatalf("%s: no frame first but %q (%v)", name, line, err)
	}
	return frame.Offset
}

// loaded stops a cluster whose logs, manifests and segments have rolled.
func loaded(t *testing.T) (*cluster, *spread) {
	t.Helper()
	seed, _ := seeded(t)
	c := startCluster(t, 3, steadyLease, "--wal-file-size", "4194304", "--wal-size-limit", "33554432", "--segment-bytes", "262144")
	c.create("numbers", 2)
	load := startSpread(t, c.Kafka, seed)
	load.add("numbers", 2, false, false)
	waitFor(t, "enough records", time.Minute, func() bool {
		return load.acknowledged() > 9000 && c.fewestSegments() >= 3
	})
	load.finish(t)
	for _, p := range c.Nodes {
		p.MustSignal(syscall.SIGTERM)
	}
	for _, p := range c.Nodes {
		<-p.Done()
	}
	return c, load
}

// fewestSegments is how many segments the replica has that has the fewest: all but
// the last are full.
func (c *cluster) fewestSegments() int {
	fewest := 1 << 30
	for id := range c.Nodes {
		logs, err := filepath.Glob(filepath.Join(c.DataDir(id+1), "partitions", "*", "*", "log"))
		if err != nil || len(logs) == 0 {
			return 0
		}
		for _, dir := range logs {
			names, err := filepath.Glob(filepath.Join(dir, "*.log"))
			if err != nil {
				return 0
			}
			fewest = min(fewest, len(names))
		}
	}
	return fewest
}

// TestDamagedFiles: a node with a damaged file that is not to rebuild itself does not
// start, or runs without the replica concerned, and says which file, where, and what to do.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	c, load := loaded(t)
	dir, whole := c.DataDir(2), c.DataDir(2)+".whole"
	command(t, "", "cp", "-a", dir, whole)
	c.Node(2).Args = append(c.Node(2).Args, "--rebuild-damaged=false")
	for _, d := range damages {
		t.Run(d.name, func(t *testing.T) {
			if err := os.RemoveAll(dir); err != nil {
				t.Fatal(err)
			}
			command(t, "", "cp", "-a", whole, dir)
			says := d.do(t, dir, c.DataDir(3))
			n := c.Node(2)
			before := len(n.Output())
			n.MustStart()
			defer n.Close()
			said := func() string { return n.Output()[before:] }
			if d.runs {
				waitFor(t, "the node to say it", 30*time.Second, func() bool { return missing(said(), says) == "" })
				return
			}
			select {
			case <-n.Done():
			case <-time.After(30 * time.Second):
				t.Fatalf("the node runs on; it said\n%s", said())
			}
			last := lastLine(said())
			if code := n.State().ExitCode(); code != 1 {
				t.Errorf("exit code %d, want 1", code)
			}
			if m := missing(last, says); m != "" {
				t.Errorf("it said %q at last, which has no %q", last, m)
			}
			t.Log(last)
		})
	}
	// Nothing of this has harmed what the others have.
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	command(t, "", "cp", "-a", whole, dir)
	c.StartAll()
	load.verify(t, c.Kafka)
}

// missing returns the first of texts that is not in s.
func missing(s string, texts []string) string {
	for _, text := range texts {
		if !strings.Contains(s, text) {
			return text
		}
	}
	return ""
}
