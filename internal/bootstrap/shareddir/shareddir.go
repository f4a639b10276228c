// Package shareddir lets identical processes, such as the containers of one Compose service, keep
// their data directories on one volume. Each subdirectory is one node's data directory, and belongs
// to the process that has locked NAME.lock beside it. The choice reads only this volume, so a
// restart needs no etcd. See docs/adr/0079-shared-data-directory.md.
package shareddir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const (
	// choiceLock is held by whoever tries the subdirectories' locks, so that a try does not make
	// a free one look taken to another process.
	choiceLock = "LOCK"
	// copyingFile is not empty from the start of deploy/copy-volumes.sh until its success.
	copyingFile = "copying"
)

// Remedy is the way from data directories on volumes of their own to a shared one.
const Remedy = "with docker-compose.yml, run deploy/copy-volumes.sh; otherwise copy each node's data directory into a subdirectory named node-ID"

// Dir is a directory that holds data directories.
type Dir struct {
	FS   vfs.FS
	Path string
}

// Claim is a subdirectory that no other process takes until Close.
type Claim struct {
	Path string
	dir  Dir
	lock io.Closer
}

// Close releases the subdirectory. Its node must have ended.
func (c *Claim) Close() error { return c.lock.Close() }

// Check refuses a directory in which a node would start empty, with a part of its data, or twice.
func (d Dir) Check() error {
	id, used, _ := datadir.Owner(d.FS, d.Path) // a corrupt identity is the node's to report
	if used {
		return fmt.Errorf("--data-dir-shared: %s is itself the data directory of node %d: %s", d.Path, id.NodeID, Remedy)
	}
	info, err := d.FS.Stat(vfs.Join(d.Path, copyingFile))
	if err == nil && info.Size() > 0 {
		return fmt.Errorf("--data-dir-shared: the copy of the data directories into %s is incomplete: run deploy/copy-volumes.sh again", d.Path)
	}
	all, err := d.list()
	if err != nil {
		return err
	}
	return refuseCopies(all)
}

// HasNodes reports whether a node has ever used one of the subdirectories.
func (d Dir) HasNodes() (bool, error) {
	all, err := d.list()
	return slices.ContainsFunc(all, func(s subdirectory) bool { return s.used }), err
}

// Claim takes the free subdirectory that the cluster needs most, or else a new one. It never takes
// that of a node which was decommissioned and holds nothing. Among equals it takes the node that
// had peer, the address which this process will advertise: without etcd, the others look for it there.
func (d Dir) Claim(ctx context.Context, peer string) (*Claim, error) {
	if err := d.FS.MkdirAll(d.Path); err != nil {
		return nil, err
	}
	choice, err := d.lockChoice(ctx)
	if err != nil {
		return nil, err
	}
	defer choice.Close()
	all, err := d.list()
	if err != nil {
		return nil, err
	}
	view := d.newestView(all)
	for _, s := range byNeed(all, view, d.nodeAt(peer, all, view)) {
		claim, err := d.try(s.path)
		if !errors.Is(err, vfs.ErrLocked) {
			return claim, err
		}
	}
	return d.claimNew()
}

func (d Dir) claimNew() (*Claim, error) {
	for number := 1; ; number++ {
		path := vfs.Join(d.Path, strconv.Itoa(number))
		_, err := d.FS.Stat(path)
		if err == nil {
			continue
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		claim, err := d.try(path)
		if !errors.Is(err, vfs.ErrLocked) {
			return claim, err
		}
	}
}

// try fails with vfs.ErrLocked if another process has the subdirectory. It need not exist.
func (d Dir) try(path string) (*Claim, error) {
	lock, err := d.FS.Lock(path + ".lock")
	if err != nil {
		return nil, err
	}
	return &Claim{Path: path, dir: d, lock: lock}, nil
}

func (d Dir) lockChoice(ctx context.Context) (io.Closer, error) {
	for {
		lock, err := d.FS.Lock(vfs.Join(d.Path, choiceLock))
		if !errors.Is(err, vfs.ErrLocked) {
			return lock, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
	}
}
