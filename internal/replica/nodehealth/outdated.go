package nodehealth

import (
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
)

// How long a node may lack a change that a peer has. With etcd, it is probably just busy.
const outdatedWithoutEtcd, outdatedWithEtcd = 5 * time.Second, 20 * time.Second

var errOutdated = errors.New("it has not received changes from etcd that other nodes have")

// awaited is the oldest change that a peer has reported and this node lacks.
type awaited struct {
	change cluster.Stamp
	since  time.Time
}

// overdue takes the node's progress and the newest change of a peer, and reports whether one has been awaited too long.
func (a *awaited) overdue(own, newest cluster.Stamp, now time.Time, limit time.Duration) bool {
	if !own.Before(a.change) || !own.Before(newest) {
		a.change, a.since = newest, now
	}
	return own.Before(newest) && now.Sub(a.since) >= limit
}

// compareMetadata is called once a second. Only peers that serve clients count.
func (m *Monitor) compareMetadata(now time.Time) (served cluster.Stamp) {
	var newest cluster.Stamp
	for _, c := range m.servingPeers(now) {
		if newest.Before(c.Served) {
			newest = c.Served
		}
	}
	v, limit := m.Store.View(), outdatedWithoutEtcd
	if m.Store.Connected() {
		limit = outdatedWithEtcd
	}
	var problem error
	if m.condition.awaited.overdue(v.Stamp(), newest, now, limit) {
		problem = errOutdated
	}
	jobs.Outdated.Note(m.Board, nil, problem)
	return v.ServedStamp()
}
