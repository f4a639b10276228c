package datadir

import (
	"fmt"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

// IsLogFile selects the files that the write-ahead log and the manifest log keep open.
func IsLogFile(name string) bool {
	return IsWALFile(name) || filepath.Ext(name) == ".manifests"
}

// IsWALFile selects those of the write-ahead log, which truncates none.
func IsWALFile(name string) bool {
	return filepath.Ext(name) == ".wal" || filepath.Base(name) == "bounds"
}

// CheckNames returns vfs.ErrLost if an Initialized directory lacks a name that the next start needs.
// store is the Config.RaftStore.
func (d *Dir) CheckNames(store string) error {
	names := []string{d.Path("identity.json"), d.Path("partitions")}
	if store == replication.StoreBoltDB {
		names = append(names, d.Path(store, boltMark))
	}
	if d.walDir != "" {
		names = append(names, d.Path(linkFile), vfs.Join(d.walDir, linkFile))
	}
	for _, name := range names {
		if _, err := d.fs.Stat(name); vfs.Missing(err) {
			return fmt.Errorf("%s %w", name, vfs.ErrLost)
		}
	}
	return nil
}
