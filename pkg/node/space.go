package node

import (
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// openDisks makes the ledgers of the node's volumes.
func (n *Node) openDisks() error {
	c, least, usual := &n.cfg, max(n.cfg.MinFreeDisk, 0), n.volume.MinFree()
	low := min(least, 2*usual) // an unusually high --min-free-disk only keeps clients away
	data := &diskspace.Ledger{FS: c.FS, Dir: c.DataDir, Due: make(chan struct{}, 1)}
	data.Below = [...]int64{
		diskspace.Scarce: least + n.volume.Headroom(), diskspace.Full: least, diskspace.Low: low,
		diskspace.Critical: low / 2, diskspace.Exhausted: min(least, usual) / 4,
	}
	data.Floor = min(low/8, c.WAL.FileSize/2, 4<<20) // at most half of the reserve, whose release must help
	n.disks = &nodehealth.Disks{Self: n.ID(), Data: data}
	if c.WALDir != "" {
		data.Floor = min(low/8, 4<<20) // this volume's reserve does not depend on the log's files
		n.disks.WAL = &diskspace.Ledger{FS: c.FS, Dir: c.WALDir}
		n.disks.WAL.Below[diskspace.Full], n.disks.WAL.Below[diskspace.Low] = c.minFreeWAL(), c.minFreeWAL()
	}
	return nil
}
