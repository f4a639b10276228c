package etcdmember

import (
	"context"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// maxApplyLag is how long a member may take to apply a committed entry.
	maxApplyLag = 1500 * time.Millisecond
	// transferPause keeps the leadership from circling while all members are slow.
	transferPause = time.Minute
)

// watchLag transfers etcd's leadership away from this node's member while that does not apply its log.
// Such a leader still sends heartbeats, but renews no lease, whichever member a client asks.
func (m *Membership) watchLag(ctx context.Context) {
	var (
		sampled     *embed.Etcd
		committed   uint64
		transferred time.Time
	)
	for pace.Sleep(ctx, maxApplyLag) == nil {
		m.mu.Lock()
		e := m.etcd
		m.mu.Unlock()
		lags := e != nil && e == sampled && e.Server.AppliedIndex() < committed
		m.lags.Store(lags)
		if lags && e.Server.Leader() == e.Server.MemberID() && len(e.Server.Cluster().Members()) > 1 && time.Since(transferred) > transferPause {
			transferred = time.Now()
			err := e.Server.TryTransferLeadershipOnShutdown() // it shuts nothing down
			m.log.Warn("this node's etcd member applies changes slowly, and gives up its leadership", "do", "check this node's disk", "err", err)
		}
		if sampled = e; e != nil {
			committed = e.Server.CommittedIndex()
		}
	}
}
