package nodehealth

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

// listing is which nodes answer Kafka clients.
type listing struct {
	closed   atomic.Bool // this node's server is suspended
	leaving  atomic.Bool // it is about to close for good
	impaired atomic.Bool // the node has stepped aside for a fault, and not only for lack of its ports
	blocked  atomic.Bool // the server cannot resume, so the node stays aside

	sending sync.Mutex  // keeps this node's reports in order
	sent    *diskReport // the last one

	following sync.Mutex
	unlisted  atomic.Pointer[map[int32]bool]
}

// Unlisted reports whether a node is known not to answer Kafka clients. Many of them ask each listed broker, and
// fail if one does not respond.
func (m *Monitor) Unlisted(node int32) bool {
	unlisted := m.listing.unlisted.Load()
	return unlisted != nil && (*unlisted)[node]
}

// Leave tells the peers that this node's Kafka server is about to close. It may be called after Run has ended.
func (m *Monitor) Leave() {
	m.listing.leaving.Store(true)
	m.announce()
}

func (m *Monitor) closeToClients(server kafkaServer) {
	if m.listing.closed.Swap(true) {
		return
	}
	m.announce()
	server.Suspend()
}

// openToClients may fail to get a port back. The caller repeats it.
func (m *Monitor) openToClients(server kafkaServer) {
	l := &m.listing
	if !l.closed.Load() {
		return
	}
	err := server.Resume()
	jobs.KafkaPorts.Note(m.Board, nil, err)
	wasBlocked := l.blocked.Swap(err != nil)
	if err == nil {
		l.closed.Store(false)
		m.announce()
		return
	}
	server.Suspend()
	if !wasBlocked {
		m.Logger.Error("cannot open the Kafka ports again; staying aside", "do", jobs.KafkaPorts.Remedy, "err", err)
	}
}

// announce repeats the last report at once. It measures nothing, so a disk that hangs cannot hold it up.
func (m *Monitor) announce() {
	m.followUnlisted(time.Now())
	m.listing.sending.Lock()
	defer m.listing.sending.Unlock()
	if last := m.listing.sent; last != nil {
		m.sendReportLocked(*last)
	}
}

// closedAtFirstHand returns the nodes that say themselves that they refuse clients, this one included.
func (m *Monitor) closedAtFirstHand(now time.Time) (nodes []int32) {
	for node, closed := range m.closedReports(now) {
		if slices.Contains(closed, node) {
			nodes = append(nodes, node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// closedReports returns diskReport.Closed by sender, also for this node. What a peer said before it restarted is void.
func (m *Monitor) closedReports(now time.Time) map[int32][]int32 {
	m.slow.mu.Lock()
	defer m.slow.mu.Unlock()
	reports := map[int32][]int32{m.Self: nil}
	if m.listing.closed.Load() || m.listing.leaving.Load() {
		reports[m.Self] = []int32{m.Self}
	}
	for peer, r := range m.slow.peers {
		switch {
		case now.Sub(r.at) > staleReport:
		case len(r.Closed) > 0 && r.at.Before(m.Host.Net().Restarted(peer)):
			reports[peer] = nil
		default:
			reports[peer] = r.Closed
		}
	}
	return reports
}

// closedNodes takes each node's own word, and that of the others where it has none.
func closedNodes(reports map[int32][]int32) map[int32]bool {
	nodes := make(map[int32]bool)
	for sender, closed := range reports {
		for _, node := range closed {
			if _, heard := reports[node]; node == sender || !heard {
				nodes[node] = true
			}
		}
	}
	return nodes
}

// followUnlisted concludes which nodes do not answer clients, and wakes everybody if that has changed.
func (m *Monitor) followUnlisted(now time.Time) {
	l := &m.listing
	l.following.Lock()
	defer l.following.Unlock()
	unlisted := closedNodes(m.closedReports(now))
	peers := m.Peers.Peers()
	lost := slices.DeleteFunc(slices.Clone(peers), m.Serving)
	connected := m.Store.Connected()
	inMajority := 2*len(lost) < len(peers)+1
	for _, peer := range lost {
		switch {
		case !connected && !inMajority: // this node may be the one that is lost, and its clients need the others
		case m.seenToStop(peer):
			unlisted[peer] = true
		case !connected && m.condition.lostFor(peer, now) >= m.SessionTTL: // its lease would have ended
			unlisted[peer] = true
		}
	}
	var was map[int32]bool
	if old := l.unlisted.Swap(&unlisted); old != nil {
		was = *old
	}
	if !maps.Equal(was, unlisted) {
		m.Changes.Notify()
	}
}

// lostFor is how long this node has not reached a peer.
func (c *condition) lostFor(peer int32, now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o := c.down[peer]; o != nil {
		return now.Sub(o.lost)
	}
	return 0
}
