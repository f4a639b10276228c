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
	lock, err := fsys.Lock(vfs.Join(dir, "LOCK"))
	if err != nil {
		return nil
	}
	for _, name := range []string{"0.tmp", "1.tmp"} { // etcd's empty next log file, which earlier versions gave 64 MB
		name = vfs.Join(dir, "etcd", "member", "wal", name)
		if info, statErr := fsys.Stat(name); statErr == nil && info.Size() > 8*EtcdFree {
			err = errors.Join(err, fsys.Remove(name))
		}
	}
	if free, freeErr := fsys.Free(dir); freeErr == nil && free < EtcdFree {
		err = errors.Join(err, wal.RemoveReserve(fsys, vfs.Join(dir, "wal")), fsys.RemoveAll(vfs.Join(dir, reserveFile)))
	}
	return errors.Join(err, lock.Close())
}
