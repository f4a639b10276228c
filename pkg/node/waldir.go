package node

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/pkg/replication"
)

func (c *Config) validateWALDir(p *problems) {
	switch {
	case c.WALDir == "":
	case c.RaftStore == RaftStoreBoltDB:
		p.add("--wal-dir", c.WALDir, "omit it: --raft-store %s has no write-ahead log", RaftStoreBoltDB)
	case c.DataDir != "" && (within(c.DataDir, c.WALDir) || within(c.WALDir, c.DataDir)):
		p.add("--wal-dir", c.WALDir, "use a directory that neither contains --data-dir nor is inside it")
	}
}

// within reports whether name is dir or below it.
func within(dir, name string) bool {
	dir, _ = filepath.Abs(dir) // without a working directory, opening them fails
	name, _ = filepath.Abs(name)
	rel, err := filepath.Rel(dir, name)
	return err == nil && filepath.IsLocal(rel)
}

// minFreeWAL is the free space in WALDir below which the node refuses records. The log grows by one
// file at a time.
func (c *Config) minFreeWAL() int64 { return min(c.MinFreeDisk, 2*c.WAL.FileSize) }

// openWALDir checks that the log is available, and locks WALDir.
func (n *Node) openWALDir() error {
	c := &n.cfg
	if err := n.dir.UseWALDir(c.WALDir); err != nil || c.WALDir == "" {
		return err
	}
	needed := c.WAL.SizeLimit + max(c.minFreeWAL(), 0)
	if total, err := vfs.Total(c.FS, c.WALDir); err == nil && total > 0 && total < uint64(needed) {
		return fmt.Errorf("the volume of --wal-dir %s has %d bytes, and the write-ahead log needs %d: lower --wal-size-limit, or use a larger volume", c.WALDir, total, needed)
	}
	n.disk = datadir.NewDisk(n.dir)
	return nil
}

// dataDisk is nil without WALDir.
func (n *Node) dataDisk() replication.DataDisk {
	if n.disk == nil {
		return nil
	}
	return n.disk
}

func (n *Node) watchDataDisk(ctx context.Context) {
	if err := n.disk.Run(ctx, n.host.WrittenBytes); err != nil {
		n.diskFailed(err)
	}
}
