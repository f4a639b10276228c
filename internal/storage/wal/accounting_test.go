package wal

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// handleFS counts open files.
type handleFS struct {
	vfs.FS
	open atomic.Int32
}

type handle struct {
	vfs.File
	fs *handleFS
}

func (h *handleFS) Open(name string) (vfs.File, error)      { return h.count(h.FS.Open(name)) }
func (h *handleFS) OpenWrite(name string) (vfs.File, error) { return h.count(h.FS.OpenWrite(name)) }
func (h *handleFS) Create(name string) (vfs.File, error)    { return h.count(h.FS.Create(name)) }
func (h handle) Close() error                               { h.fs.open.Add(-1); return h.File.Close() }

func (h *handleFS) count(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	h.open.Add(1)
	return handle{f, h}, nil
}

// audit waits until the log is idle, and recounts all that it counts incrementally.
func audit(t *testing.T, l *Log) {
	synctest.Wait()
	stats, size := l.Stats(), int64(-boundsSize)
	names, err := l.opts.FS.List(l.opts.Dir)
	must(t, err)
	for _, name := range names {
		info, err := l.opts.FS.Stat(vfs.Join(l.opts.Dir, name))
		must(t, err)
		size += info.Size()
	}
	equal(t, stats.SizeBytes, size)
	equal(t, stats.Groups, len(l.Groups()))
	equal(t, slices.IsSorted(l.Groups()), true)
	l.mu.Lock()
	defer l.mu.Unlock()
	live, removals := make(map[uint64]int64), make(map[*Group]int)
	var queued, cache, pinned int64
	for _, r := range l.queue {
		queued += r.size
		if r.op == opRemove {
			removals[r.group]++
		}
		for _, u := range r.unpins {
			live[u.seq] += u.bytes
		}
	}
	for _, g := range l.groups {
		equal(t, g.queued, removals[g])
		live[g.vote.seq] += int64(g.vote.size)
		for _, v := range g.stable {
			live[v.seq] += int64(v.size)
		}
		for _, s := range g.slots {
			if live[s.seq] += int64(s.size); s.seq == stats.OldestFile {
				pinned = max(pinned, g.liveLocked())
			}
		}
		for _, c := range g.recent {
			cache += c.cost()
		}
		equal(t, len(g.recent) <= len(g.slots), true)
	}
	equal(t, []any{l.queuedBytes, l.takenBytes, l.lazies, l.syncing}, []any{queued, 0, len(l.queue), false})
	equal(t, []int64{stats.CacheBytes, stats.PinnedBytes}, []int64{cache, pinned})
	equal(t, cache <= max(0, wantedFactor*l.opts.TailBytes), true)
	for c := l.tail.front; c != nil; c = c.next {
		cache -= c.cost()
	}
	for _, f := range l.files {
		equal(t, []any{f.liveBytes, f.live > 0, f.readers}, []any{live[f.seq], live[f.seq] > 0, 0})
		stats.LiveBytes -= f.liveBytes
	}
	equal(t, []int64{cache, stats.LiveBytes}, []int64{0, 0})
	equal(t, len(l.files) == 1 || live[stats.OldestFile] > 0, true)
	if end := l.files[len(l.files)-1].end; end > dataOffset { // only a batch moves the position
		equal(t, l.Position(), stats.CurrentFile<<32|uint64(end))
	}
	equal(t, l.bounds.oldest, stats.OldestFile)
	equal(t, fileName(l.bounds.newest), names[slices.Index(names, boundsName)-1])
	equal(t, stats.Full || l.next != nil && (l.reserve != nil) != l.reserveReleased, true)
	equal(t, len(l.spares) <= maxSpares && (!l.tight || len(l.spares) == 0), true)
	if t.Failed() {
		t.FailNow()
	}
}

func TestAccountingUnderRandomOperations(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.For(t), 5))
	inFakeTime(t, func(t *testing.T) {
		fsys := &handleFS{FS: newMem(t)}
		var models []*model
		for id := range uint64(5) {
			models = append(models, &model{id: id + 1, term: 1, heavy: id == 0, idle: id > 2, possible: []state{{stable: map[string]string{}}}})
		}
		for round := range 24 {
			opts := small(fsys)
			opts.FileSize, opts.SizeLimit = int64(24+8*r.IntN(2))<<10, int64(1+r.IntN(3))*192<<10
			opts.TailBytes = []int64{-1, 4 << 10, 1 << 20}[round%3]
			l := open(t, opts)
			for step := range 120 {
				audit(t, l)
				if step == 90 {
					l.SetTight(round%2 == 0)
				}
				must(t, models[r.IntN(len(models))].step(r, l))
				time.Sleep(time.Second)
			}
			for _, m := range models {
				g, s, size := l.Group(m.id), m.now(), int64(0)
				must(t, m.compare(g, s))
				for _, e := range slices.Backward(s.logs) {
					equal(t, g.BytesFrom(e.Index+1), size)
					size += entrySize(e)
				}
				equal(t, g.BytesFrom(0), size)
				equal(t, slices.Contains(l.Groups(), m.id), len(s.logs)+len(s.stable)+len(s.vote) > 0)
			}
			must(t, l.Close())
			equal(t, len(readAll(t, fsys, opts.Dir).frames), len(frames(t, fsys, opts.Dir)))
			equal(t, fsys.open.Load(), 0)
		}
	})
}

// Each file operation of two runs fails in turn.
func TestEveryDiskErrorIsReported(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for n := int32(1); !t.Failed(); n++ {
			var ops atomic.Int32
			m, last := newMem(t), uint64(0)
			fsys := &handleFS{FS: vfs.NewFail(m, func(op vfs.Op, _ string) error {
				if op != vfs.OpFree && ops.Add(1) == n {
					return syscall.EPERM
				}
				return nil
			})}
			run := func(size int64) error {
				opts := small(fsys)
				opts.FileSize = size
				l, err := Open(opts)
				if err != nil {
					return err
				}
				for g, end := l.Group(1), last+3; last < end && g.DeleteRange(1, last) == nil && g.StoreLog(entry(last+1, 1, 14000)) == nil; last++ {
					synctest.Wait()
				}
				err = l.Close()
				equal(t, l.Failed(), err != nil)
				return err
			}
			err := errors.Join(run(32<<10), run(24<<10))
			if fsys.open.Load() != 0 || errors.Is(err, syscall.EPERM) != (ops.Load() >= n) {
				t.Errorf("operation %d: %d files are open after %v", n, fsys.open.Load(), err)
			}
			l := open(t, small(m))
			audit(t, l)
			if must(t, l.Close()); ops.Load() < n {
				return
			}
		}
	})
}

func TestLastReaderClosesOrFreesItsFile(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for _, closing := range []bool{false, true} {
			gate := make(chan struct{})
			fsys := &handleFS{FS: vfs.NewFail(newMem(t), func(op vfs.Op, _ string) error {
				if op == vfs.OpRead {
					<-gate
				}
				return nil
			})}
			opts := small(fsys)
			opts.TailBytes, opts.SizeLimit = -1, 1<<20
			l := open(t, opts)
			must(t, l.Group(1).StoreLogs(entries(1, 2, 1, 14000)))
			for range 2 {
				go func() { equal(t, l.Group(1).GetLog(1, new(raft.Log)), nil) }()
			}
			synctest.Wait()
			if must(t, l.Drop(1)); closing {
				must(t, l.Close())
			}
			for range 2 {
				synctest.Wait()
				equal(t, l.Stats().OldestFile, 1)
				gate <- struct{}{}
			}
			if synctest.Wait(); !closing {
				audit(t, l)
			}
			must(t, l.Close())
			equal(t, fsys.open.Load(), 0)
		}
	})
}
