//go:build simulation

package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/torture"
)

func diskImpairments() []torture.Impairment {
	return []torture.Impairment{
		vanish("data-vanishes", ""),
		vanish("wal-vanishes", ".wal"),
		vanish("segments-vanish", ".log"),
		{Name: "no-inodes", Begin: failFiles(syscall.ENOSPC, "", vfs.OpCreate)},
		{Name: "no-descriptors", Begin: failFiles(syscall.EMFILE, "", vfs.OpCreate, vfs.OpOpen)},
		{Name: "no-removals", Begin: failFiles(syscall.EPERM, "", vfs.OpRemove, vfs.OpRemoveAll)},
		{Name: "read-errors", Begin: failFiles(syscall.EIO, ".log", vfs.OpRead)},
		{Name: "disk-hangs", Begin: func(victim torture.Node, _ *rand.Rand) (func() error, error) {
			m := victim.(*member)
			m.drive.Freezer.Freeze()
			return func() error { m.drive.Freezer.Thaw(); return m.restartIfEnded() }, nil
		}},
	}
}

// vanish removes a running node's files with a suffix. Its copy is gone while it has none of them.
func vanish(name, suffix string) torture.Impairment {
	return torture.Impairment{
		Name: name,
		Begin: func(victim torture.Node, _ *rand.Rand) (_ func() error, err error) {
			m := victim.(*member)
			for _, file := range m.files("/", suffix) {
				err = cmp.Or(err, m.disk.Remove(file))
			}
			if suffix == "" { // the node refuses directories without its identity, and says to remove them
				return func() error { return cmp.Or(m.disk.RemoveAll(dataDir), m.restartIfEnded()) }, err
			}
			return m.restartIfEnded, err
		},
		CopyGone: func(victim torture.Node) bool { return len(victim.(*member).files("/", suffix)) == 0 },
	}
}

func (m *member) files(dir, suffix string) (found []string) {
	names, _ := m.disk.List(dir) // the node may just have removed it
	for _, name := range names {
		name = vfs.Join(dir, name)
		if info, err := m.disk.Stat(name); err == nil && info.IsDir() {
			found = append(found, m.files(name, suffix)...)
		} else if err == nil && strings.HasSuffix(name, suffix) {
			found = append(found, name)
		}
	}
	return found
}

// failFiles fails some operations on the files with a suffix.
func failFiles(cause syscall.Errno, suffix string, ops ...vfs.Op) harm {
	return func(victim torture.Node, _ *rand.Rand) (func() error, error) {
		m := victim.(*member)
		m.failing.Store(new(func(op vfs.Op, name string) error {
			if slices.Contains(ops, op) && strings.HasSuffix(name, suffix) {
				return cause
			}
			return nil
		}))
		return func() error { m.failing.Store(nil); return m.restartIfEnded() }, nil
	}
}

// restartIfEnded does what a service manager does.
func (m *member) restartIfEnded() error {
	if m.ended() == nil {
		return nil
	}
	m.runs.stop()
	m.runs = nil
	return m.start()
}

// LimitDisks implements torture.ImpairableSite. Each disk has room for a whole write-ahead log, and for some records.
func (c *cluster) LimitDisks(rnd *rand.Rand) func() error {
	refused := map[*member]int64{}
	for _, m := range c.nodes {
		m.disk.SetCapacity(m.disk.Used() + minFreeDisk + walSizeLimit + (8+rnd.Int64N(32))<<20)
		refused[m] = m.disk.Refused()
	}
	return func() (err error) {
		for _, m := range c.nodes {
			m.disk.SetCapacity(0)
			if n := m.disk.Refused() - refused[m]; n > 0 {
				err = errors.Join(err, fmt.Errorf("%d writes of %s have found no space", n, m))
			}
		}
		return errors.Join(err, c.died())
	}
}
