//go:build system

package system

import (
	"context"
	enc "encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// fileKind is a kind of files in a data directory.
type fileKind struct {
	name     string
	patterns []string // relative to the data directory
	// means says whether a node would miss something if the bits of a stopped node's
	// file were not as they are, at a byte; nil: no byte means anything.
	means func(f *flips, dir, file string, at int64) bool
	log   bool // damage there has the node rebuilt
}

// fileKinds are all files that a node makes.
var fileKinds = []fileKind{
	{"write-ahead log", []string{"wal/*.wal"}, (*flips).changesLog, true},
	{"bounds of the log", []string{"wal/bounds"}, (*flips).changesBounds, false},
	{"spare log file", []string{"wal/spare-*.tmp", "wal/reserve.tmp"}, nil, false},
	{"log of manifests", []string{"manifests/*.manifests"}, (*flips).changesManifests, true},
	{"segment", []string{"partitions/*/log/*.log", "partitions/*/*/log/*.log"}, (*flips).changesSegment, false},
	{"index", []string{"partitions/*/log/*.index", "partitions/*/*/log/*.index"}, (*flips).changesIndex, false},
	{"checkpoint", []string{"partitions/*/log/active.checkpoint", "partitions/*/*/log/active.checkpoint"}, nil, false},
	{"replica.json", []string{"partitions/*/replica.json"}, always, false},
	{"identity.json", []string{"identity.json"}, always, false},
	{"view.json", []string{"view.json", "view-changes/*.json"}, always, false},
	{"peers.json", []string{"peers.json"}, always, false},
	{"producer-ids.json", []string{"producer-ids.json"}, always, false},
	{"lineage.json", []string{"lineage.json"}, always, false},
	{"initialized", []string{"initialized"}, nil, false},
	{"notes of freed replicas", []string{"partitions/*.freed"}, always, true},
}

// untouched is what has nothing in it, or is kept only for people to look at.
var untouched = []string{"LOCK", "view.json.damaged", "damaged-*", "partitions/*/damaged/*", "partitions/*/staged/*", "partitions/*/*/damaged/*", "partitions/*/*/staged/*", "*.tmp", "partitions/*/*.tmp", "partitions/*.tmp", "partitions/*.removed"}

func always(*flips, string, string, int64) bool { return true }

// flips flips bits in the files of a cluster's nodes.
type flips struct {
	t   *testing.T
	c   *cluster
	rnd *rand.Rand

	next  int            // of fileKinds
	done  map[string]int // by kind
	meant map[string]int
}

// flip is one bit that was flipped.
type flip struct {
	kind  *fileKind
	file  string
	at    int64
	was   byte
	means bool
}

func (f flip) String() string { return fmt.Sprintf("%s, byte %d of %s", f.kind.name, f.at, f.file) }

// files lists a node's files by their kinds. One of a kind that is not known fails
// the test.
func (f *flips) files(dir string) map[string][]string {
	f.t.Helper()
	found := make(map[string][]string)
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(dir, name)
		matches := func(pattern string) bool { ok, _ := filepath.Match(pattern, rel); return ok }
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil // gone meanwhile
		case err != nil:
			return err
		case slices.ContainsFunc(untouched, matches) && d.IsDir():
			return filepath.SkipDir
		case d.IsDir():
			return nil
		}
		for _, k := range fileKinds {
			if slices.ContainsFunc(k.patterns, matches) {
				found[k.name] = append(found[k.name], name)
				return nil
			}
		}
		if !slices.ContainsFunc(untouched, matches) {
			f.t.Fatalf("%s is of no known kind: say in fileKinds what its bytes mean", name)
		}
		return nil
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return found
}

// choose takes the next kind that a node has files of, a file and a byte of it. Log
// files are mostly empty: half of the time the byte is one that was written to.
func (f *flips) choose(dir string) flip {
	f.t.Helper()
	found := f.files(dir)
	for {
		k := &fileKinds[f.next%len(fileKinds)]
		f.next++
		if len(found[k.name]) == 0 {
			continue
		}
		file := found[k.name][f.rnd.IntN(len(found[k.name]))]
		b, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) || len(b) == 0 {
			continue
		}
		if err != nil {
			f.t.Fatal(err)
		}
		if used := len(strings.TrimRight(string(b), "\x00")); used > 0 && f.rnd.IntN(2) == 0 {
			b = b[:used]
		}
		at := f.rnd.Int64N(int64(len(b)))
		return flip{kind: k, file: file, at: at, was: b[at]}
	}
}

// reads is what a command of raftsman debug says of files.
func reads(t *testing.T, args ...string) (out string, sound bool) {
	t.Helper()
	cmd := exec.Command(harness.Binary(t, "raftsman"), append([]string{"debug"}, append(args, "-o", "json")...)...)
	cmd.Env = child.Environ()
	b, err := cmd.Output()
	return string(b), err == nil
}

func (f *flips) changesLog(dir, file string, at int64) bool {
	return f.changes(file, at, "wal", filepath.Join(dir, "wal"))
}

func (f *flips) changesManifests(dir, file string, at int64) bool {
	return f.changes(file, at, "manifest", "--all", filepath.Join(dir, "manifests"))
}

// changes says whether a command finds something else without the flip at a byte,
// which is put back for that.
func (f *flips) changes(file string, at int64, args ...string) bool {
	f.t.Helper()
	is, _ := reads(f.t, args...)
	b, err := os.ReadFile(file)
	if err != nil {
		f.t.Fatal(err)
	}
	xor(f.t, file, at, f.bit(at))
	was, sound := reads(f.t, args...)
	if !sound {
		f.t.Fatalf("%s was damaged before:\n%s", file, was[max(0, len(was)-2000):])
	}
	xor(f.t, file, at, f.bit(at))
	if again, err := os.ReadFile(file); err != nil || string(again) != string(b) {
		f.t.Fatalf("%s: the flip could not be put back: %v", file, err)
	}
	return is != was
}

// changesBounds: of each slot of 4 KiB 36 bytes count, and as many more as the last four of
// those say. What lies behind is never read or written, and keeps earlier flips.
func (f *flips) changesBounds(_, file string, at int64) bool {
	f.t.Helper()
	xor(f.t, file, at, f.bit(at))
	b, err := os.ReadFile(file)
	if err != nil {
		f.t.Fatal(err)
	}
	xor(f.t, file, at, f.bit(at))
	slot := at / 4096 * 4096
	return at < slot+36+int64(enc.LittleEndian.Uint32(b[slot+32:]))
}

// changesSegment: a start keeps what the newest manifest names of the segments, and
// writes the rest anew from the log.
func (f *flips) changesSegment(dir, file string, at int64) bool {
	f.t.Helper()
	bytes, _ := f.named(dir, file)
	return at < bytes
}

// changesIndex: only sealed segments have one that is kept.
func (f *flips) changesIndex(dir, file string, _ int64) bool {
	f.t.Helper()
	_, sealed := f.named(dir, file)
	return sealed
}

// named is how many bytes of a segment the newest manifest of its replica names, and
// whether it was sealed by then.
func (f *flips) named(dir, file string) (bytes int64, sealed bool) {
	f.t.Helper()
	base, ok := seglog.SegmentBase(strings.TrimSuffix(file, filepath.Ext(file)) + ".log")
	if !ok {
		f.t.Fatalf("%s: not a segment's name", file)
	}
	_, below, _ := strings.Cut(file, "partitions/")
	path := strings.Split(below, "/") // the replica, and the slot in a shard
	out, _ := reads(f.t, "manifest", "--group", path[0], filepath.Join(dir, "manifests"))
	for line := range strings.Lines(out) {
		var snapshot struct {
			Manifest struct{ Log seglog.State }
			Shard    struct {
				Members []struct {
					Slot     int
					Manifest struct{ Log seglog.State }
				}
			}
		}
		if err := json.Unmarshal([]byte(line), &snapshot); err != nil {
			f.t.Fatalf("%v in %s", err, line)
		}
		log := snapshot.Manifest.Log
		for _, m := range snapshot.Shard.Members {
			if fmt.Sprint(m.Slot) == path[1] {
				log = m.Manifest.Log
			}
		}
		for i, s := range log.Segments {
			if s.Base == base {
				return s.Bytes, log.Sealed || i < len(log.Segments)-1
			}
		}
	}
	return 0, false
}

// bit is which bit of a byte is flipped: by the place, so that it can be put back.
func (f *flips) bit(at int64) byte { return 1 << (at * 7 % 8) }

// flipRunning flips bits of files that a running node does not write to.
func (f *flips) flipRunning(dir string) (all []flip) {
	f.t.Helper()
	for range 1 + f.rnd.IntN(4) {
		x := f.choose(dir)
		if _, err := os.Stat(strings.TrimSuffix(x.file, ".log") + ".index"); x.kind.name == "bounds of the log" || x.kind.name == "segment" && err != nil {
			continue
		}
		if x.kind.log && len(all) > 0 {
			f.next--
			break
		}
		xor(f.t, x.file, x.at, f.bit(x.at))
		if all = append(all, x); x.kind.log {
			break // the rebuilt node forgets what else was damaged
		}
	}
	return all
}

// left says whether a flip that a running node may have written over, or mended, is
// still there, now that the node has stopped.
func (f *flips) left(dir string, x flip) bool {
	f.t.Helper()
	b, err := os.ReadFile(x.file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false
	case err != nil:
		f.t.Fatal(err)
	case x.kind.means == nil:
		return false
	case strings.HasSuffix(x.file, ".wal"):
		_, sound := reads(f.t, "wal", filepath.Join(dir, "wal"))
		return !sound
	case strings.HasSuffix(x.file, ".manifests"):
		_, sound := reads(f.t, "manifest", filepath.Join(dir, "manifests"))
		return !sound
	case strings.HasSuffix(x.file, ".json"):
		return !vfs.Whole(b)
	}
	return int(x.at) < len(b) && b[x.at] == x.was^f.bit(x.at) && x.kind.means(f, dir, x.file, x.at)
}

// flipStopped flips bits of a stopped node's files, of one kind after the other.
func (f *flips) flipStopped(dir string, most int) (all []flip) {
	f.t.Helper()
	meant := false
	for len(all) < most {
		x := f.choose(dir)
		if slices.ContainsFunc(all, func(o flip) bool { return o.file == x.file }) {
			break // twice could be back again
		}
		xor(f.t, x.file, x.at, f.bit(x.at))
		x.means = x.kind.means != nil && x.kind.means(f, dir, x.file, x.at)
		if x.kind.log && x.means && meant {
			xor(f.t, x.file, x.at, f.bit(x.at))
			f.next-- // the rebuilt node would forget what else was damaged
			break
		}
		all, meant = append(all, x), meant || x.means
		if x.kind.log && x.means {
			break
		}
	}
	return all
}

// free has a node note that it has freed a replica, unless it has such a note: a replica of
// the topic "moved" leaves it, and another one comes.
func (f *flips) free(id int) {
	f.t.Helper()
	noted := func() bool {
		notes, _ := filepath.Glob(filepath.Join(f.c.DataDir(id), "partitions", "*.freed"))
		return len(notes) > 0
	}
	if noted() {
		return
	}
	whole := func() {
		waitFor(f.t, "three replicas of moved", time.Minute, func() bool { return f.c.threeInSync("moved", 1) })
	}
	move := func(to string) {
		if out, err := f.c.raftsman("partition", "move", "moved/0", "--to", to, "--force", "--http", strings.Join(f.c.HTTP, ",")); err != nil {
			f.t.Fatalf("move to %s: %v\n%s", to, err, out)
		}
	}
	others := fmt.Sprintf("%d,%d", id%3+1, (id+1)%3+1)
	whole()
	move(others)
	waitFor(f.t, "a note of the freed replica", 2*time.Minute, noted)
	move(fmt.Sprintf("%s,%d", others, id))
	whole()
}

// round damages one node, starts it again, and waits until the cluster is whole.
func (f *flips) round(most int) int {
	f.t.Helper()
	id := 1 + f.rnd.IntN(3)
	f.free(id)
	n, dir := f.c.Node(id), f.c.DataDir(id)
	before, began := len(n.Output()), time.Now()
	var all []flip
	running := f.rnd.IntN(3) == 0
	if running {
		all = f.flipRunning(dir)
	}
	n.MustSignal([]syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[f.rnd.IntN(2)])
	<-n.Done()
	if running {
		for i := range all {
			all[i].means = f.left(dir, all[i])
		}
	} else {
		all = f.flipStopped(dir, most)
	}
	n.MustStart()
	var said []string
	for _, x := range all {
		f.done[x.kind.name]++
		if x.means {
			f.meant[x.kind.name]++
			said = append(said, x.file)
		}
		f.t.Logf("node %d, running %t: %v, means something: %t", id, running, x, x.means)
	}
	waitFor(f.t, fmt.Sprintf("node %d to say that it is ready", id), 2*time.Minute, func() bool {
		return strings.Contains(n.Output()[before:], "msg=ready") || n.Exited()
	})
	if n.Exited() {
		f.t.Fatalf("node %d did not start again: %s", id, lastLine(n.Output()))
	}
	f.c.WaitReady(id)
	var found strings.Builder
	var last string
	waitFor(f.t, "the cluster to be whole", 3*time.Minute, func() bool {
		v, code, stderr := f.c.verify(1+f.rnd.IntN(3), "--repair", "--quiet")
		for _, d := range v.Differences {
			if d.Kind != "damage" {
				f.t.Fatalf("replicas differ: %+v", d)
			}
			for _, copy := range d.Copies {
				if copy.State == "damaged" {
					fmt.Fprintln(&found, copy.File)
				}
			}
		}
		last = stderr
		return code == 0 && len(v.Differences) == 0 && f.c.threeInSync("flips", 2) && f.c.threeInSync("moved", 1)
	})
	for _, file := range said {
		if !strings.Contains(n.Output()[before:]+found.String(), file) {
			f.t.Errorf("nobody has said that %s was damaged; verify: %s", file, last)
		}
	}
	for _, p := range append(f.c.Nodes, f.c.Etcds...) {
		if p.Exited() {
			f.t.Fatalf("%s has ended: %s", p.Name, lastLine(p.Output()))
		}
	}
	f.t.Logf("whole after %v", time.Since(began).Round(100*time.Millisecond))
	return len(all)
}

// threeInSync says whether each partition of a topic has three replicas in sync.
func (c *cluster) threeInSync(topic string, partitions int) bool {
	out, err := c.raftsman("topic", "describe", topic, "-o", "json")
	var d struct {
		Details []struct {
			ISR []int `json:"isr"`
		} `json:"partition_details"`
	}
	if err != nil || json.Unmarshal([]byte(out), &d) != nil || len(d.Details) != partitions {
		return false
	}
	for _, p := range d.Details {
		if len(p.ISR) != 3 {
			return false
		}
	}
	return true
}

// reread reads a topic from one random place after another until ctx ends. Each
// offset holds the record of that number, or none can be read there.
func reread(ctx context.Context, t *testing.T, c *cluster, rnd *rand.Rand, loads []*bulk) (records int) {
	for ctx.Err() == nil {
		b := loads[rnd.IntN(len(loads))]
		from := rnd.Int64N(int64(max(b.acked(), 1)))
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Kafka...), kgo.FetchMaxBytes(1<<20),
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{b.topic: {b.partition: kgo.NewOffset().At(from)}}))
		if err != nil {
			t.Error(err)
			return records
		}
		wait, cancel := context.WithTimeout(ctx, 2*time.Second)
		client.PollFetches(wait).EachRecord(func(r *kgo.Record) {
			records++
			if want := value(uint64(r.Offset), b.size(uint64(r.Offset))); string(r.Value) != string(want) {
				t.Errorf("%s/%d: offset %d holds another record", r.Topic, r.Partition, r.Offset)
			}
		})
		<-wait.Done() // a light load
		cancel()
		client.Close()
	}
	return records
}

// TestBitFlips flips one bit after another in files of all kinds of one node at a
// time, while it runs or is stopped, under load: no other record is ever read, no
// other node ends, what was damaged is named, and the cluster is whole again by itself
// (segments that nobody reads: by cluster verify --repair). RAFTSMAN_FLIPS is how many.
func TestBitFlips(t *testing.T) {
	t.Parallel()
	_, rnd := seeded(t)
	want := len(fileKinds)
	if n, err := strconv.Atoi(os.Getenv("RAFTSMAN_FLIPS")); err == nil {
		want = n
	}
	c := startCluster(t, 3, steadyLease, "--wal-file-size", "2097152", "--wal-size-limit", "16777216", "--segment-bytes", "262144")
	c.create("flips", 2)
	c.create("moved", 1)
	var loads []*bulk
	for i := range 2 {
		b := newBulk(t, c.Kafka, "flips", i, func(n uint64) int { return int(n * 2654435761 % 3000) })
		b.write(3 << 20)
		b.pace(20_000)
		loads = append(loads, b)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	read := make(chan int, 1)
	own := rand.New(rand.NewPCG(rnd.Uint64(), 0))
	go func() { read <- reread(ctx, t, c, own, loads) }()

	f := &flips{t: t, c: c, rnd: rnd, next: rnd.IntN(len(fileKinds)), done: make(map[string]int), meant: make(map[string]int)}
	began, flipped, rounds := time.Now(), 0, 0
	for ; flipped < want && !t.Failed(); rounds++ {
		flipped += f.round(min(8, want-flipped))
	}
	took := time.Since(began)
	cancel()
	records := <-read
	for _, b := range loads {
		b.finish(t)
		b.verify(t, c.Kafka)
	}
	t.Logf("%d bits in %d rounds, %.1f a minute; %d records read meanwhile", flipped, rounds, float64(flipped)/took.Minutes(), records)
	for _, k := range fileKinds {
		t.Logf("%-24s %3d flipped, %3d meant something", k.name, f.done[k.name], f.meant[k.name])
	}
}
