package testcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestDamagedLogIsRebuilt: a node whose log is damaged refuses to start while the
// others lack a majority without it, and is rebuilt from them when they have one, although
// topics keep being created.
func TestDamagedLogIsRebuilt(t *testing.T) {
	long(t)
	t.Parallel()
	c := Start(t, 3, nil)
	m := c.metadata(t)
	c.spread(t, "rebuilt", 3)
	all := c.writers("rebuilt", 3, 200, 10*time.Millisecond)
	fresh(t, "before", all)
	v := m.store.View()
	old, incarnation := on(v, "rebuilt", 2), v.Nodes[2].Incarnation
	c.Stop(2)
	name, at := middleOfLog(t, filepath.Join(c.dataDir(2), "wal"))
	flipBit(t, name, at, 3)

	c.Stop(3)
	cfg := c.Member(2).cfg
	cfg.RebuildTimeout = 3 * time.Second
	n, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	err = n.Run(context.WithoutCancel(t.Context()))
	for _, want := range []string{name, "corrupt at byte", "does not rebuild itself", "empty data directory"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("with one other node: %v; want %q in it", err, want)
		}
	}
	if kept, _ := filepath.Glob(filepath.Join(c.dataDir(2), "damaged-*")); len(kept) > 0 {
		t.Fatalf("it has set its data aside all the same: %q", kept)
	}

	c.Restart(3)
	admin, tried, created := c.admin(t), 0, 0
	stop := meanwhile(func() {
		tried++
		shared := map[string]*string{"raftsman.shared": text(fmt.Sprint(tried%2 == 0))}
		if _, err := admin.CreateTopic(t.Context(), 1, 3, shared, fmt.Sprint("new-", tried)); err == nil {
			created++
		}
		pass(t, 300*time.Millisecond)
	})
	defer stop()
	c.Restart(2)
	if stop(); created == 0 {
		t.Error("no topic was created while the node waited")
	}
	m.rebuilt("rebuilt", 2, incarnation, old)
	kept, _ := filepath.Glob(filepath.Join(c.dataDir(2), "damaged-*", "wal", filepath.Base(name)))
	if _, err := os.Stat(name); len(kept) != 1 {
		t.Errorf("the damaged log file was kept as %q; its former place: %v", kept, err)
	}
	fresh(t, "after", all)
	m.await("node 2 to be the same node", func(v *cluster.View) bool { return v.Nodes[2].Node == 2 && len(v.Nodes) == 3 })
	c.finish(t, all)
}

// tightDisk says that nothing is free once it is full.
type tightDisk struct {
	vfs.FS
	full  atomic.Bool
	dir   string       // of the node
	looks atomic.Int64 // at that since then
}

func (d *tightDisk) Free(dir string) (uint64, error) {
	if d.full.Load() {
		if dir == d.dir {
			d.looks.Add(1)
		}
		return 1, nil
	}
	return d.FS.Free(dir)
}

// TestKeptGoesFromFullDisk: what a rebuild has kept goes when the disk is full and partitions
// have their majority, but for replicas that had been set aside before.
func TestKeptGoesFromFullDisk(t *testing.T) {
	long(t)
	t.Parallel()
	disk := &tightDisk{FS: vfs.OS}
	c := Start(t, 3, func(cfg *node.Config) {
		if cfg.NodeID == 2 {
			cfg.FS, disk.dir = disk, cfg.DataDir
		}
	})
	c.spread(t, "kept", 3)
	useless := filepath.Join(c.dataDir(2), "damaged-20260101T000000Z")
	aside := filepath.Join(c.dataDir(2), "damaged-20260102T000000Z", "partitions", "7.set-aside")
	for _, dir := range []string{filepath.Join(useless, "partitions", "8"), aside} {
		if err := os.MkdirAll(dir, 0o750); err != nil {
			t.Fatal(err)
		}
	}
	gone := func() bool {
		_, err := os.Stat(useless)
		return errors.Is(err, fs.ErrNotExist)
	}
	c.Stop(1)
	c.Stop(3)
	testwait.True(t, "the partitions to lose their leaders", func() bool { return c.survivor(t, 2, "kept").Leader == 0 })
	disk.full.Store(true)
	testwait.True(t, "the full disk to be seen", func() bool { return disk.looks.Load() > 1 })
	if gone() {
		t.Error("the kept data went, and partitions may need it")
	}
	c.Restart(1)
	c.Restart(3)
	testwait.True(t, "the kept data to go", gone)
	if _, err := os.Stat(aside); err != nil {
		t.Error(err)
	}
}

// TestStoppedBeforeItIsRebuilt: a node that is told to stop while it waits to be rebuilt
// ends in order; the damage is there at the next start too.
func TestStoppedBeforeItIsRebuilt(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	c.spread(t, "rebuilt", 3)
	all := c.writers("rebuilt", 3, 200, 10*time.Millisecond)
	fresh(t, "before", all)
	c.finish(t, all)
	c.Stop(2)
	name, at := middleOfLog(t, filepath.Join(c.dataDir(2), "wal"))
	flipBit(t, name, at, 3)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	cfg := c.Member(2).cfg
	cfg.Logger = slog.New(slog.NewTextHandler(eachLine(func(line string) {
		if strings.Contains(line, "checking whether the others have all") {
			stop()
		}
	}), nil))
	n, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Run(ctx); err != nil {
		t.Errorf("it ended with %v", err)
	}
	if ctx.Err() == nil {
		t.Error("it has not waited")
	}
}

// eachLine is told what is logged.
type eachLine func(line string)

func (f eachLine) Write(b []byte) (int, error) {
	f(string(b))
	return len(b), nil
}

// middleOfLog finds a byte of a frame that others follow.
func middleOfLog(t *testing.T, dir string) (name string, at int64) {
	t.Helper()
	frames := 0
	err := wal.Inspect(vfs.OS, dir, func(f wal.Frame) error {
		if frames++; frames == 20 {
			name, at = f.File, f.Offset+10
		}
		return nil
	})
	if err != nil || name == "" {
		t.Fatalf("%d frames in %s: %v", frames, dir, err)
	}
	return name, at
}
