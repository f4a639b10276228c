// Package diskspace keeps the ledger of a volume: its free bytes and inodes, less what is promised to
// writers. The ledger's Level decides which new work a node accepts, and Spend keeps the work that it has
// accepted from taking the last bytes. ADR 59 has the argument.
//
// # Rules
//
//   - A leader takes records only while a majority of the voters is in sync and has room.
//   - Its records in flight must fit into a sixth of what those voters have left above the followers' limit, because
//     each is stored twice and other nodes lead too. Further batches wait, since a refusal would lose or reorder
//     records that fit.
//   - Below half of --min-free-disk, a follower refuses entries with records as "busy". It still takes them if the
//     others that are up are no majority, or if a refused entry stays uncommitted, because retention can only be
//     committed after them.
//   - A leader releases the entries that only refusing followers lack, once a snapshot covers them. Those followers
//     remove the segments below its log start, and fetch the rest if it fits.
//   - A new replica pauses before it takes the share that is left to producers (moves.go). A voter's transfer does not.
//   - Segments, transfers, repairs, compaction and new log files stop at a floor. The embedded etcd's log files have 1
//     MiB instead of 64 MB, so that one fits into it.
//   - Blocks that segments share with the write-ahead log count once, because the free space is the file system's
//     figure. A volume that is NearlyFull shares no more, so the promises are exact where they decide anything.
//   - The write-ahead log keeps its own reserve, because pkg/replication works without a ledger. A node that has
//     released it still takes part in elections, because a new consumer group needs leaders for __consumer_offsets.
package diskspace

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Level says how short of space a volume is. Each level includes the earlier ones. Nodes exchange its number.
type Level int

// The levels, with what begins at each.
const (
	Ample     Level = iota
	Scarce          // tiered partitions evict early
	Full            // the node takes no records from clients
	Low             // leaders on other nodes no longer count on it
	Critical        // it refuses records as a follower, unless the majority needs it
	Exhausted       // the coordinators stop writing
)

const (
	// near is the distance from Full within which writers could fill the volume between two regular measurements.
	near = 1 << 30
	// A write of up to smallWrite bytes may take half of the floor: it may complete a snapshot that frees more.
	smallWrite = 64 << 10
	// failureCounts is how long a write that found no space overrides what the file system reports.
	failureCounts = 3 * time.Second
	// maxFreeInodes bounds the eighth of its inodes that a volume keeps free.
	maxFreeInodes = 4096
)

// ErrPromised is an ENOSPC that may end when other writers have finished.
var ErrPromised = fmt.Errorf("others have been promised the space: %w", syscall.ENOSPC)

// Limits are in bytes. Without a positive Below[Full], a volume is never full.
type Limits struct {
	Below [Exhausted + 1]int64 // the available space below which each level begins
	Floor int64                // left for votes, manifests and etcd
}

// State is the result of a measurement.
type State struct {
	Level     Level
	Free      int64 // bytes, according to the file system
	Available int64 // Free, less what is promised
	FewInodes bool  // the level is at least Low for that reason
	Starved   bool  // writers wait for space
}

// Ledger is safe for concurrent use. A nil Ledger allows everything.
type Ledger struct {
	Limits
	FS  vfs.FS
	Dir string
	// Due, if not nil, is signalled when writers have made a Measure worthwhile.
	Due chan struct{}
	// Stored, if not nil, returns the bytes of the node's replicas. Without it, moves are not limited.
	Stored func() int64

	promised, writing atomic.Int64
	failed            atomic.Pointer[time.Time]
	state             atomic.Pointer[State]
	capacity          atomic.Pointer[capacity]
	promising         sync.Mutex
	countsInodes      atomic.Bool // the file system has reported free ones
	created           atomic.Bool // see createsFiles
}

// State returns the last measurement.
func (l *Ledger) State() State {
	if l == nil || l.state.Load() == nil {
		return State{}
	}
	return *l.state.Load()
}

// Measure updates the State, unless the file system gives no figure. A level from Full on ends a quarter
// above its beginning, so that it does not flap. Calls must not overlap.
func (l *Ledger) Measure() State {
	old := l.State()
	if l == nil {
		return old
	}
	free, ok := l.free()
	if !ok {
		return old
	}
	s := State{Free: free, Available: max(free-l.promised.Load(), 0)}
	inodes, least := l.inodes()
	for level := Scarce; level <= Exhausted; level++ {
		below := func(have, limit int64) bool {
			return have < limit || level >= Full && old.Level >= level && have-limit/4 < limit
		}
		few := level == Low && below(inodes, least) || level == Critical && below(inodes, least/2) // commits need none
		if few || below(s.Available, l.Below[level]) {
			s.Level, s.FewInodes = level, s.FewInodes || few
		}
	}
	if at := l.failed.Load(); free < l.Floor || l.Below[Full] > 0 && at != nil && time.Since(*at) < failureCounts {
		s.Level, s.Starved = max(s.Level, Critical), true
	}
	l.state.Store(&s)
	return s
}

func (l *Ledger) free() (bytes int64, ok bool) {
	free, err := l.FS.Free(l.Dir)
	return int64(min(free, 1<<62)), err == nil
}

// inodes returns how many are free, and below how many the level is Low.
func (l *Ledger) inodes() (free, least int64) {
	if l.Below[Full] <= 0 {
		return 0, 0
	}
	left, total := vfs.Inodes(l.FS, l.Dir)
	if left > 0 {
		l.countsInodes.Store(true)
	} else if total > 0 && !l.countsInodes.Load() && l.createsFiles() {
		return 0, 0
	}
	return int64(min(left, 1<<62)), int64(min(total/8, maxFreeInodes))
}

// createsFiles recognizes a file system that always reports no free inodes, as some FUSE drivers do.
func (l *Ledger) createsFiles() bool {
	if name := vfs.Join(l.Dir, "inode.tmp"); !l.created.Load() {
		f, err := l.FS.Create(name)
		l.created.Store(err == nil && f.Close() == nil)
		_ = l.FS.Remove(name) // an empty file does no harm
	}
	return l.created.Load()
}

// NearlyFull reports whether writers could fill the volume before the next regular measurement.
func (l *Ledger) NearlyFull() bool {
	return l != nil && l.Below[Full] > 0 && l.State().Available-near < l.Below[Full]
}

// Owe adds bytes that must be written to what is promised. A negative number settles an Owe or a Promise.
func (l *Ledger) Owe(bytes int64) {
	if l == nil || bytes == 0 {
		return
	}
	if l.promised.Add(bytes); l.NearlyFull() {
		select {
		case l.Due <- struct{}{}:
		default:
		}
	}
}

// Promise is Owe for work that can be refused, and that frees some bytes at its end. Work that takes more
// than it frees must leave half of Below[Full]. The error is an ENOSPC.
func (l *Ledger) Promise(bytes, frees int64) error {
	if l == nil || bytes == 0 {
		return nil
	}
	l.promising.Lock()
	defer l.promising.Unlock()
	keep, others := l.Floor, int64(0) // those who wait for space must not block what frees it
	if bytes > frees {
		keep, others = max(keep, l.Below[Full]/2-frees), l.promised.Load()
	}
	if inodes, least := l.inodes(); bytes > frees && inodes < least/2 {
		return fmt.Errorf("only %d inodes are free: %w", inodes, syscall.ENOSPC)
	}
	if free, ok := l.free(); ok && free-keep < bytes {
		return fmt.Errorf("%d bytes are needed, %d are free, and %d must stay free: %w", bytes, free, keep, syscall.ENOSPC)
	} else if ok && free-keep-others < bytes {
		return ErrPromised
	}
	l.Owe(bytes)
	return nil
}

// Fits returns an ENOSPC if so many bytes would reach into the floor.
func (l *Ledger) Fits(bytes int64) error {
	if l == nil || bytes <= 0 {
		return nil
	}
	if free, ok := l.free(); ok && free-l.Floor < bytes {
		return fmt.Errorf("%d bytes are needed, %d are free, and %d must stay free: %w", bytes, free, l.Floor, syscall.ENOSPC)
	}
	return nil
}

// Spend calls write, which adds some bytes to the volume. It returns an ENOSPC instead if they would reach
// into the floor.
func (l *Ledger) Spend(bytes int64, write func() error) (err error) {
	if l == nil {
		return write()
	}
	needed := l.writing.Add(bytes) + l.Floor
	defer l.writing.Add(-bytes)
	if bytes <= smallWrite {
		needed -= l.Floor / 2
	}
	if l.NearlyFull() {
		if free, ok := l.free(); ok && free < needed {
			err = fmt.Errorf("the last %d bytes are kept for votes, manifests and etcd: %w", free, syscall.ENOSPC)
		}
	}
	if err == nil {
		err = write()
	}
	if errors.Is(err, syscall.ENOSPC) {
		l.failed.Store(new(time.Now()))
	}
	return err
}
