package node

import (
	"cmp"
	"fmt"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// checkLogs ends a node whose directory no longer holds the logs that it writes to: nothing that it
// acknowledges would survive a restart.
func (n *Node) checkLogs() error {
	err := cmp.Or(n.files.Check(), n.dir.CheckNames(n.cfg.RaftStore))
	if err != nil {
		n.lostLog(err)
	}
	return err
}

// logFailed ends a node whose log has failed. The log may miss a file before checkLogs does.
func (n *Node) logFailed(err error) {
	if vfs.Missing(err) {
		n.lostLog(fmt.Errorf("a file of the log %w: %w", vfs.ErrLost, err))
		return
	}
	n.diskFailed(err)
}

func (n *Node) lostLog(err error) {
	n.diskFailed(fmt.Errorf("%w; if it was moved or mounted over, put the original back; otherwise start the node with empty directories "+
		"to have it rebuilt, which destroys the records that no other node has", err))
}
