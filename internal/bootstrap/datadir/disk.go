package datadir

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	reserveFile  = "reserve.tmp"
	reserveBytes = 8 << 20

	diskInterval = 500 * time.Millisecond
	// stallAfter is longer than the log's limit, because a write here may queue after many segments.
	stallAfter = 10 * time.Second
)

// Disk does for the data directory's disk what the write-ahead log does for its own, if the log is
// elsewhere: it notices a hang, and keeps a reserve of space. It implements replication.DataDisk.
type Disk struct {
	dir             *Dir
	tight, released atomic.Bool
	reserved        bool // the reserve is complete; only Run uses it
}

// NewDisk does nothing until Run. Run and Stalled may be called once d is Initialized.
func NewDisk(d *Dir) *Disk { return &Disk{dir: d} }

// Run keeps the reserve, and raises the counters whenever the log's written bytes have changed, until
// ctx ends. An error is a failure of a disk.
func (k *Disk) Run(ctx context.Context, written func() uint64) error {
	tick := time.NewTicker(diskInterval)
	defer tick.Stop()
	var seen uint64
	var owed int // raises
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if now := written(); now != seen {
			seen, owed = now, 2 // compareCounters accepts a log that is one behind
		}
		if owed > 0 {
			owed--
			if err := k.dir.counters.raise(); err != nil {
				return err
			}
		}
		if err := k.keepReserve(); err != nil {
			return err
		}
	}
}

// Stalled reports whether a write to the data directory hangs. k may be nil.
func (k *Disk) Stalled() bool {
	if k == nil || k.dir.counters == nil {
		return false
	}
	since := k.dir.counters.writingSince.Load()
	return since != nil && time.Since(*since) >= stallAfter
}

// SetTight says whether the disk is nearly full. No reserve is made meanwhile.
func (k *Disk) SetTight(on bool) { k.tight.Store(on) }

// ReleaseReserve has the reserve deleted soon, if the disk is tight.
func (k *Disk) ReleaseReserve() { k.released.Store(true) }

func (k *Disk) keepReserve() error {
	fsys, name, tight := k.dir.fs, k.dir.Path(reserveFile), k.tight.Load()
	if k.released.Swap(false) && tight {
		k.reserved = false
		return fsys.RemoveAll(name)
	}
	if tight || k.reserved {
		return nil
	}
	if free, err := fsys.Free(k.dir.dir); err != nil || free < reserveBytes+EtcdFree {
		return nil
	}
	if err := fsys.RemoveAll(name); err != nil {
		return err
	}
	f, err := fsys.Create(name)
	if err == nil {
		err = errors.Join(f.Preallocate(reserveBytes), f.Close())
	}
	if k.reserved = err == nil; errors.Is(err, syscall.ENOSPC) {
		return fsys.RemoveAll(name)
	}
	return err
}
