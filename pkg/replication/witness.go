package replication

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/lineage"
)

// witness is the host's raftnet.Witness.
type witness struct {
	*lineage.Tracker
	host *Host
}

func (w witness) Check(node int32, claims []lineage.Claim) {
	if len(claims) > 0 {
		w.host.CheckDisk(fmt.Sprint("node ", node), claims)
	}
}

// openHistory begins this process's run, before any group can write.
func (h *Host) openHistory(id identity.Identity) (err error) {
	opts := lineage.Options{FS: h.cfg.FS, Dir: h.cfg.Dir, Identity: id, Logger: h.cfg.Logger}
	if h.wal != nil {
		opts.Position = h.wal.Position
	}
	if h.history, err = lineage.Open(opts); err != nil {
		return err
	}
	_ = h.history.Save() // a node must start on a full disk; saveHistory retries and reports
	return nil
}
