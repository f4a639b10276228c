package datadir

import (
	"errors"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
)

// EtcdFree is the least free space for an embedded etcd, which ends the process when a write fails.
const EtcdFree = 1 << 20

// MakeRoomForEtcd gives the data directory's reserve to an embedded etcd that has no space to start. It
// leaves alone a directory that is in use or unreadable, which Open reports.
func MakeRoomForEtcd(fsys vfs.FS, dir string) error {
	if _, err := fsys.Stat(vfs.Join(dir, "membership.json")); err != nil {
		return nil
	}
	if free, err := fsys.Free(dir); err != nil || free >= EtcdFree {
		return nil
	}
	lock, err := fsys.Lock(vfs.Join(dir, "LOCK"))
	if err != nil {
		return nil
	}
	return errors.Join(wal.RemoveReserve(fsys, vfs.Join(dir, "wal")), fsys.RemoveAll(vfs.Join(dir, reserveFile)), lock.Close())
}
