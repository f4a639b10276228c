package wal

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// cloner appends large entries to a log, and clones their pages into a file as a segment's writer would.
type cloner struct {
	*Log
	t      *testing.T
	disk   *vfs.Mem
	target vfs.File
	last   uint64
}

const (
	clonedSize = 40_001
	clonedFile = 256 << 10
)

func cloningOptions(m *vfs.Mem) Options {
	opts := small(m)
	opts.FileSize, opts.SizeLimit = clonedFile, 32*clonedFile
	return opts
}

// newCloner returns one whose log has seen enough large entries to align the next.
func newCloner(t *testing.T) *cloner {
	m := newMem(t)
	m.SetSmallestClone(2 * pageSize)
	target, err := m.Create("/data/segment")
	must(t, errors.Join(err, m.SyncDir("/data")))
	c := &cloner{Log: open(t, cloningOptions(m)), t: t, disk: m, target: target}
	c.Group(1).SetPlacer(func(e *raft.Log, _ []raft.Log) Placement {
		return Placement{Offset: int64(e.Index) * clonedSize, Largest: len(e.Data)}
	})
	for c.Stats().CurrentFile < 2 {
		c.store()
	}
	return c
}

func clonedEntry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 1, Type: raft.LogCommand, Data: payload(index, 1, clonedSize), AppendedAt: time.Unix(1, 0)}
}

func (c *cloner) store() *Extent {
	c.t.Helper()
	until(c.t, "a next file", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.next != nil
	})
	c.last++
	must(c.t, c.Group(1).StoreLog(clonedEntry(c.last)))
	return c.Group(1).Locate(c.last, 1, 0, clonedSize)
}

// clone stores an entry, and clones it unless it had no room for its padding.
func (c *cloner) clone() (cloned bool) {
	c.t.Helper()
	extent := c.store()
	pos := int64(c.last) * clonedSize
	if extent == nil || (extent.Offset()-pos)%pageSize != 0 {
		return false
	}
	from := roundToPage(pos)
	got := make([]byte, (pos+clonedSize-from)/pageSize*pageSize)
	expect.That(extent.CloneTo(c.target, from, from-pos, int64(len(got))), errOf(c.target.ReadAt(got, from))).Is(c.t, true, nil)
	if !bytes.HasPrefix(clonedEntry(c.last).Data[from-pos:], got) {
		c.t.Fatalf("the clone of entry %d has other bytes", c.last)
	}
	return true
}

func TestPaddingAlignsEveryOffset(t *testing.T) {
	for target := range int64(2 * pageSize) {
		size := paddingFor(dataOffset+7, target)
		aligned := (dataOffset+7+size+frameHead-target)%pageSize == 0
		if !aligned || size > 0 && size < frameHead || size >= pageSize+frameHead {
			t.Fatalf("%d bytes of padding for offset %d", size, target)
		}
	}
}

func TestPaddedLogOpensWithoutClones(t *testing.T) {
	c := newCloner(t)
	for range 4 {
		expect.That(c.clone()).Is(t, true)
	}
	image := c.disk.Image(nil)
	padding := 0
	for _, f := range frames(t, image, "/data/wal") {
		if f.IsPadding() {
			padding++
		}
	}
	g := open(t, cloningOptions(image)).Group(1)
	wantRange(t, g, 1, c.last)
	for index := range c.last {
		wantEntry(t, g, clonedEntry(index+1))
	}
	expect.That(padding >= 4, g.Locate(c.last, 1, 0, clonedSize) == nil).Is(t, true, true)
}

func TestLocateRefusesOtherBytes(t *testing.T) {
	c := newCloner(t)
	extent, g := c.store(), c.Group(1)
	expect.That(extent != nil, g.Locate(c.last, 2, 0, clonedSize), g.Locate(c.last+1, 1, 0, clonedSize), g.Locate(c.last, 1, 1, clonedSize), g.Locate(c.last, 1, 0, pageSize)).
		Is(t, true, nil, nil, nil, nil)
	c.SetTight(true)
	expect.That(g.Locate(c.last, 1, 0, clonedSize), extent.CloneTo(c.target, 0, -extent.Offset()&(pageSize-1), pageSize)).Is(t, nil, false)
	c.SetTight(false)
	for c.Stats().OldestFile <= extent.seq {
		c.store()
		must(t, g.DeleteRange(1, c.last-1))
	}
	expect.That(extent.CloneTo(c.target, 0, -extent.Offset()&(pageSize-1), pageSize)).Is(t, false)
}

func TestOtherFileSystemEndsCloning(t *testing.T) {
	c := newCloner(t)
	other, err := vfs.NewMem().Create("segment")
	expect.That(err, c.store().CloneTo(other, 0, 0, pageSize), c.store()).Is(t, nil, false, nil)
}

// A write to a shared block would take space, and the disk would count that block twice.
func TestSharedFilesAreReplaced(t *testing.T) {
	for _, reopen := range []bool{false, true} {
		t.Run(fmt.Sprint("reopen=", reopen), func(t *testing.T) {
			c := newCloner(t)
			for c.Stats().CurrentFile < 6 {
				c.clone()
			}
			if reopen {
				must(t, c.Close())
				c.Log = open(t, cloningOptions(c.disk))
			}
			must(t, c.Group(1).DeleteRange(1, c.last))
			c.store()
			until(t, "the files to be released", func() bool { return c.Stats().OldestFile >= 6 })
			must(t, c.Close())
			for _, name := range namesInLog(t, c.disk) {
				f, err := c.disk.Open("/data/wal/" + name)
				must(t, err)
				if name != fileName(6) && vfs.Shares(f, 0, clonedFile) {
					t.Errorf("%s shares blocks, and is kept for reuse", name)
				}
			}
		})
	}
}

func namesInLog(t *testing.T, m *vfs.Mem) []string {
	names, err := m.List("/data/wal")
	must(t, err)
	return names
}

func TestOpenOnFullDiskAfterClone(t *testing.T) {
	c := newCloner(t)
	expect.That(c.clone(), c.target.Sync()).Is(t, true, nil)
	image := c.disk.Image(nil)
	image.SetSmallestClone(2 * pageSize)
	image.SetCapacity(image.Used())
	wantEntry(t, open(t, cloningOptions(image)).Group(1), clonedEntry(c.last))
}

// Releasing a shared file frees little, so copies out of such files must not use up the room for votes.
func TestVotesFitOnFullDiskAfterClones(t *testing.T) {
	c := newCloner(t)
	for c.Stats().CurrentFile < 8 {
		c.clone()
	}
	c.disk.SetCapacity(1)
	c.SetTight(true)
	for c.Group(1).StoreLog(clonedEntry(c.last+1)) == nil {
		c.last++
	}
	for index := range c.last {
		must(t, c.Group(1).DeleteRange(1, index))
		must(t, c.Group(2).SetVoteWith([]byte("candidate"), []byte("term"), fmt.Append(nil, index)))
	}
}

func TestClonePolicy(t *testing.T) {
	const smallest = 100
	file := func(megabytesPerSecond, large, medium, busyPercent int64) fileUsage {
		elapsed := 100 * time.Second / time.Duration(megabytesPerSecond)
		return fileUsage{bytes: 100e6, large: large * 1e6, medium: medium * 1e6, elapsed: elapsed, writing: elapsed * time.Duration(busyPercent) / 100}
	}
	f := func(want string, files ...fileUsage) {
		t.Helper()
		var p clonePolicy
		var got []string
		for _, u := range files {
			got = append(got, fmt.Sprint(p.next(u, smallest)))
		}
		equal(t, strings.Join(got, " "), want)
	}
	f("400 0 0", file(1, 90, 0, 1), file(1, 40, 0, 1), file(60, 10, 10, 90))
	f("0 100 100", file(60, 0, 90, 20), file(60, 0, 90, 90), file(120, 0, 90, 90))
	f("100 100 100 100 100", file(60, 0, 90, 90), file(70, 0, 90, 5), file(70, 0, 90, 5), file(30, 0, 90, 5), file(70, 0, 90, 5))
	f("100 100 100 0 100", file(60, 0, 90, 90), file(30, 0, 90, 5), file(30, 0, 90, 5), file(30, 0, 90, 5), file(60, 0, 90, 90))
	f("100 100 100 0 0", file(60, 0, 90, 90), file(40, 0, 90, 90), file(40, 0, 90, 90), file(40, 0, 90, 90), file(60, 0, 90, 90))
}
