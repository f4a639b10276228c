package replica

import (
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A leader that has lost etcd would go on deleting by a retention that an operator has since raised. So
// nodes tell each other of the last configuration change, and one that has missed it deletes nothing. If
// etcd is down for all of them, nothing has changed, and retention continues.

type settingsAge struct {
	view     *cluster.View // that changed is about
	changed  cluster.Stamp
	outdated atomic.Bool
}

// CompareSettings takes the newest configuration change that a peer knows, and returns this node's. Only
// one goroutine may call it.
func (r *Manager) CompareSettings(peers cluster.Stamp) (own cluster.Stamp, outdated bool) {
	a, v := &r.settingsAge, r.view()
	a.view, a.changed = v, v.LastConfigChange(a.view, a.changed)
	if outdated = v.Stamp().Before(peers); a.outdated.Swap(outdated) != outdated {
		r.rescan()
	}
	return a.changed, outdated
}
