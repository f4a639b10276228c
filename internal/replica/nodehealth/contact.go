package nodehealth

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// minorityAfter is how long a node must miss half of the cluster before it acts on that.
const minorityAfter = 5 * time.Second

// contact is how much of the cluster this node exchanges messages with.
type contact struct {
	level  atomic.Uint32 // a health.Contact
	noRoom atomic.Bool   // see NoneHasRoom

	// These belong to measureContact.
	began   time.Time      // of the first measurement
	started bool           // it has been ready
	since   time.Time      // when it came into a minority, or zero
	holders map[int32]bool // of view
	view    *cluster.View
}

// census counts the nodes on both sides of a possible split.
type census struct {
	present int // in contact, including this one
	missing int // out of contact, and not known to be stopped

	etcd       bool // it is connected, and the following are current
	registered int  // of the missing
	leading    bool // one of those leads a partition with several replicas
}

func (c census) minority() bool { return c.missing >= c.present }

// judge returns the contact of a node that has been in a minority for some time. The registration of a
// dead node outlasts it by the lease.
func (c census) judge(lasted, lease time.Duration) health.Contact {
	switch {
	case c.missing == 0:
		return health.ContactFull
	case !c.minority() || lasted < minorityAfter:
		return health.ContactPartial
	case !c.etcd && c.missing > c.present, c.etcd && c.registered > c.present && c.leading && lasted >= lease+lostAfter:
		return health.ContactCutOff
	}
	return health.ContactMinority
}

// Contact is what the node tells its clients. They should avoid one that has stepped aside as if it were cut off.
func (m *Monitor) Contact() health.Contact {
	if own := m.condition.own.Load(); own != nil && own.Aside {
		return health.ContactCutOff
	}
	return health.Contact(m.contact.level.Load())
}

// CutOff reports whether most nodes are out of contact, and serve without this one.
func (m *Monitor) CutOff() bool {
	return health.Contact(m.contact.level.Load()) == health.ContactCutOff
}

// InContact reports whether messages pass between this node and a peer in both directions.
func (m *Monitor) InContact(peer int32) bool {
	_, heard := m.conditionOf(peer)
	return heard && m.Peers.Alive(peer)
}

// NoneHasRoom reports whether no peer in contact with this node is ready and takes records.
func (m *Monitor) NoneHasRoom() bool { return m.contact.noRoom.Load() }

// compareRoom is called once a second. After a start, the peers get some time to report.
func (m *Monitor) compareRoom(now time.Time) {
	if m.contact.began.IsZero() {
		m.contact.began = now
	}
	m.contact.noRoom.Store(!slices.ContainsFunc(m.Peers.Peers(), func(peer int32) bool {
		c, heard := m.conditionOf(peer)
		if !heard || !m.Peers.Alive(peer) {
			return now.Sub(m.contact.began) < minorityAfter
		}
		return !c.NotReady && !c.CutOff && !c.Aside && m.Disks.of(peer).Level < diskspace.Full
	}))
}

// conditionOf returns a node's condition, if it has reported lately.
func (m *Monitor) conditionOf(node int32) (health.Condition, bool) {
	if own := m.condition.own.Load(); node == m.Self && own != nil {
		return *own, true
	}
	m.slow.mu.Lock()
	defer m.slow.mu.Unlock()
	if r, ok := m.slow.peers[node]; ok && time.Since(r.at) <= staleReport {
		return r.Condition, true
	}
	return health.Condition{}, false
}

// measureContact is called once a second. The time in a minority counts from when the node is first ready, so that
// a script can start a cluster without etcd one node after another.
func (m *Monitor) measureContact(now time.Time, ready bool) health.Contact {
	c := m.takeCensus(m.Store.View())
	if !c.minority() {
		m.contact.since = time.Time{}
	} else if m.contact.since.IsZero() || !m.contact.started {
		m.contact.since = now
	}
	m.contact.started = m.contact.started || ready
	was, level := m.CutOff(), c.judge(now.Sub(m.contact.since), m.SessionTTL)
	m.contact.level.Store(uint32(level))
	switch is := m.CutOff(); {
	case is && !was:
		m.Logger.Warn("this node has no contact with most nodes; sending clients away", "do", "check the other nodes, and the network to them in both directions",
			"in_contact", c.present, "missing", c.missing, "etcd", c.etcd)
	case was && !is:
		m.Logger.Info("this node is no longer cut off")
	}
	return level
}

func (m *Monitor) takeCensus(v *cluster.View) census {
	all := m.Peers.Peers()
	c := census{present: 1 + len(all), etcd: m.Store.Connected() && v.Source == cluster.SourceEtcd && v.Frozen == ""}
	for _, peer := range slices.DeleteFunc(all, m.InContact) {
		c.present--
		switch _, registered := v.Nodes[peer]; {
		case m.seenToStop(peer):
		case registered:
			c.missing++
			c.registered++
			c.leading = c.leading || leadsReplicated(v, peer)
		case c.etcd && m.Host.Net().PortClosed(peer): // it is stopped; a refusal alone could be a firewall's
		case m.contact.holds(v, peer): // otherwise it has been replaced
			c.missing++
		}
	}
	return c
}

// seenToStop reports whether a peer's process has ended, and nothing shows that it runs again.
func (m *Monitor) seenToStop(peer int32) bool {
	_, heard := m.conditionOf(peer)
	return m.Host.Net().Stopped(peer) && !heard && m.WitnessesOf(peer) == Witnesses{}
}

func (c *contact) holds(v *cluster.View, node int32) bool {
	if c.view == nil || v.Differs(c.view, cluster.Layout|cluster.Reports) {
		c.holders, c.view = v.Holders(), v
	}
	return c.holders[node]
}

// leadsReplicated reports whether a node has told etcd of a leadership that needs contact with others.
func leadsReplicated(v *cluster.View, node int32) bool {
	for topic, terms := range v.Status[node].Leads {
		if len(terms) > 0 && v.Topics.Get(topic).ReplicationFactor > 1 {
			return true
		}
	}
	return false
}
