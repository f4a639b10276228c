package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/manifest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Dir is a node's locked data directory.
type Dir struct {
	fs      vfs.FS
	dir     string
	lock    io.Closer
	ID      identity.Identity
	Claimed bool // id is known: the directory was used before

	Corrupt *vfs.DamageError // why identity.json was written anew

	// These are set only with a WAL directory.
	walDir   string
	walLock  io.Closer
	counters *counters // from Initialized on
}

// Open locks the directory and reads whose it is. store is the
// Config.RaftStore that it is to be used with.
func Open(fsys vfs.FS, dir, store string) (*Dir, error) {
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	lock, err := fsys.Lock(vfs.Join(dir, "LOCK"))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("data directory %s is in use by another process: stop it, or give this node a --data-dir of its own", dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock data directory: %w", err)
	}
	d := &Dir{fs: fsys, dir: dir, lock: lock}
	if err = d.endMove(); err == nil {
		d.ID, d.Claimed, err = Owner(fsys, dir)
	}
	if errors.As(err, &d.Corrupt) && d.Claimed {
		err = identity.Save(fsys, dir, d.ID)
	}
	if err == nil && !d.Claimed {
		err = d.refuseOrphans()
	}
	if err == nil && !d.Claimed {
		err = vfs.SyncParents(fsys, dir)
	}
	if err == nil && d.Claimed {
		err = d.refuseMissing(store)
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return d, nil
}

// Owner reads whose data directory it is; ok is false when it was never used. If
// identity.json is damaged (*vfs.DamageError), the log of manifests says it, if it can:
// then ok is true all the same. All stores are compared with it when they are opened.
func Owner(fsys vfs.FS, dir string) (id identity.Identity, ok bool, err error) {
	id, ok, err = identity.Load(fsys, dir)
	if damage := (*vfs.DamageError)(nil); errors.As(err, &damage) {
		var other error
		if id, other = manifest.Owner(fsys, vfs.Join(dir, "manifests")); other != nil {
			return id, false, fmt.Errorf("%w, and the log of manifests does not say what was in it: %w", err, other)
		}
		return id, true, err
	}
	return id, ok, err
}

// storeDirs are the stores that a directory with an identity holds, once it
// was used.
var storeDirs = []string{"manifests", "partitions"}

// refuseOrphans refuses stores without an identity: they belong to somebody.
func (d *Dir) refuseOrphans() error {
	for _, name := range append([]string{"wal"}, storeDirs...) {
		names, err := d.fs.List(vfs.Join(d.dir, name))
		if err == nil && slices.ContainsFunc(names, storeFile) {
			return fmt.Errorf("data directory %s holds %s but no identity.json: it was corrupt or copied in part; restore identity.json, or start with an empty directory and let the node be rebuilt", d.dir, name)
		}
	}
	return nil
}

// storeFile tells the files of the stores from what somebody else has put beside them.
func storeFile(name string) bool {
	number, _, _ := strings.Cut(name, ".")
	_, err := strconv.ParseUint(number, 16, 64)
	return err == nil || name == "bounds" || strings.HasSuffix(name, ".tmp")
}

// refuseMissing refuses an identity whose stores are gone: an emptied store
// beside a full one forgets votes and acknowledged records.
func (d *Dir) refuseMissing(store string) error {
	if _, err := d.fs.Stat(vfs.Join(d.dir, "initialized")); err != nil {
		return nil // its first start did not get that far
	}
	linked := store == replication.StoreWAL && d.exists(d.Path(linkFile)) // UseWALDir checks that log
	for _, name := range append([]string{store}, storeDirs...) {
		if linked && name == store {
			continue
		}
		if _, err := d.fs.Stat(vfs.Join(d.dir, name)); err != nil {
			return fmt.Errorf("data directory %s has lost its %s (--raft-store %s): restore it, or start with an empty directory and let the node be rebuilt: %w", d.dir, name, store, err)
		}
	}
	if linked {
		return nil
	}
	if emptied, err := d.emptied(store); err != nil || emptied {
		return errors.Join(fmt.Errorf("data directory %s has an empty %s: mount or restore it, or start with an empty directory and let the node be rebuilt", d.dir, store), err)
	}
	return nil
}

// boltMark stays in the directory of raft-boltdb's files when the last of them goes.
const boltMark = "in-use"

// emptied says whether the raft store has no files though it must have some: the
// write-ahead log always, raft-boltdb its mark. Older programs wrote no mark: then it has a
// file for each replica that has segments.
func (d *Dir) emptied(store string) (bool, error) {
	if store == replication.StoreWAL {
		begun, err := wal.Begun(d.fs, d.Path(store))
		return !begun, err
	}
	files, err := d.fs.List(d.Path(store))
	if err != nil || slices.ContainsFunc(files, func(name string) bool { return name == boltMark || strings.HasSuffix(name, ".db") }) {
		return false, err
	}
	replicas, err := d.fs.List(d.Path("partitions"))
	if err != nil {
		return false, err
	}
	for _, name := range replicas {
		if _, err := strconv.ParseUint(name, 10, 64); err != nil {
			continue // on its way out
		}
		if used, err := HasSegments(d.fs, d.Path("partitions", name)); used || err != nil {
			return used, err
		}
	}
	return false, nil
}

// Initialized notes that all stores were made. store is the Config.RaftStore.
func (d *Dir) Initialized(store string) error {
	if store == replication.StoreBoltDB {
		if err := WriteMark(d.fs, d.Path(store, boltMark), "this directory holds a node's votes and logs; an empty one is refused\n"); err != nil {
			return err
		}
	}
	err := WriteMark(d.fs, d.Path("initialized"), "all stores were made; a missing one is refused from now on\n")
	if err != nil || d.walDir == "" {
		return err
	}
	return d.confirmLink()
}

// WriteMark writes a file that only has to be there.
func WriteMark(fsys vfs.FS, name, text string) error {
	if _, err := fsys.Stat(name); err == nil {
		return nil
	}
	return vfs.WriteFileAtomic(fsys, name, []byte(text))
}

// Claim gives a new directory its identity.
func (d *Dir) Claim(clusterID string, nodeID int32) error {
	id := identity.Identity{ClusterID: clusterID, NodeID: nodeID, Incarnation: uuid.New().String()}
	if err := identity.Save(d.fs, d.dir, id); err != nil {
		return fmt.Errorf("save identity: %w", err)
	}
	d.ID, d.Claimed = id, true
	return nil
}

func (d *Dir) Path(parts ...string) string { return vfs.Join(append([]string{d.dir}, parts...)...) }

// Close unlocks the directories. The stores must be closed.
func (d *Dir) Close() (err error) {
	if d.counters != nil {
		err = d.counters.outdateCopies()
	}
	if d.walLock != nil {
		err = errors.Join(err, d.walLock.Close())
	}
	return errors.Join(err, d.lock.Close())
}

// ProducerFile holds the producer ids that etcd has given to the node.
const ProducerFile = "producer-ids.json"

// HasSegments says whether the replica in a directory has stored any, itself or for a member of its shard.
func HasSegments(fsys vfs.FS, dir string) (bool, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	for _, name := range names {
		if _, notSlot := strconv.ParseUint(name, 10, 32); notSlot == nil {
			if has, err := HasSegments(fsys, vfs.Join(dir, name)); has || err != nil {
				return has, err
			}
		} else if name == "log" {
			segments, err := fsys.List(vfs.Join(dir, name))
			return len(segments) > 0, err
		}
	}
	return false, err
}
