package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Offsets expire (KIP-211) offsets.retention.minutes after
//
//   - the group has become empty, or the commit if that is later;
//   - the commit, in a group that only stores offsets and never had members;
//   - the commit, in a stable classic group of consumers or in a KIP-848 group, if no
//     member subscribes to the topic.
//
// What a client asked for itself (OffsetCommit 2-4) goes before that. An empty
// group without offsets is deleted. Share groups never expire.

// expireOffsets looks at all groups.
func (m *Machine) expireOffsets() {
	m.timers.set(&m.expiry, m.now.Add(m.cfg.OffsetsRetentionCheck))
	retention := m.cfg.OffsetsRetention
	if m.cfg.LongestRetention != nil {
		retention = m.cfg.LongestRetention(retention)
	}
	for _, g := range m.sorted() {
		m.renewUnfollowed(g)
		gone := m.expired(g, retention)
		m.forget(g, gone, func(err error) {
			if err == nil && !m.resigned {
				m.stats.ExpiredOffsets += uint64(len(gone))
			}
			m.buryUnused(g)
		})
	}
}

// buryUnused deletes a group of which nothing is left.
func (m *Machine) buryUnused(g *group) {
	if m.resigned || g.share != nil || g.state != empty || len(g.offsets) > 0 || len(g.pending) > 0 || g.out.busy() || m.groups[g.name] != g {
		return
	}
	if !g.logged && g.consumers == nil {
		m.close(g)
		return
	}
	m.bury(g, func(*kerr.Error) {})
}

// expired lists the offsets whose time has passed, by topic and partition.
func (m *Machine) expired(g *group, retention time.Duration) []topicPartition {
	sighted := g.future
	g.future = nil
	since := func(o *offset) int64 { return o.at }
	switch {
	case g.kind == "":
	case g.state == empty:
		since = func(o *offset) int64 { return max(o.at, g.changed) }
	case g.state == stable && g.kind == consumerProtocol && g.topicsKnown:
	case g.consumers != nil && g.state != dead:
	default:
		return nil
	}
	now := m.now.UnixMilli()
	if m.cfg.Reached != nil {
		now = min(now, m.cfg.Reached().UnixMilli())
	}
	var gone []topicPartition
	for _, t := range g.listed(false) {
		if (g.state == stable || g.state == reconciling) && g.subscribed(t.Topic) {
			continue
		}
		for _, partition := range t.Partitions {
			o := g.offsets[t.Topic][partition]
			switch {
			case o.pending > 0 || len(o.undecided) > 0:
			case m.sight(g, sighted, topicPartition{t.Topic, partition}, o, since(o), retention) && now > 0,
				o.expires >= 0 && now >= o.expires,
				o.expires < 0 && retention >= 0 && now-since(o) >= int64(retention/time.Millisecond):
				gone = append(gone, topicPartition{t.Topic, partition})
			}
		}
	}
	return gone
}

// DeletedTopic is a topic that was deleted. Another one may have its name by now.
type DeletedTopic struct {
	Name string
	ID   [16]byte
	// At is when, by the clock of the node that deleted it. Zero is just now: all offsets
	// without a topic id are its.
	At time.Time
}

// clocksApart is how far nodes' clocks may be apart, and how late a coordinator may
// hear of a deletion: an offset without a topic id that was committed so soon after it
// counts as the deleted topic's. A group that wrongly loses its offset begins anew; one
// that wrongly keeps it would skip records of the topic that has the name now.
const clocksApart = 10 * time.Second

// isOf says whether an offset is the deleted topic's.
func (c *committed) isOf(t DeletedTopic) bool {
	if c.topicID != [16]byte{} {
		return c.topicID == t.ID
	}
	return t.At.IsZero() || c.at < t.At.Add(clocksApart).UnixMilli()
}

// RemoveTopics forgets all offsets of topics that were deleted, however long ago.
func (m *Machine) RemoveTopics(now time.Time, topics ...DeletedTopic) Effects {
	if m.resigned || len(topics) == 0 {
		return Effects{}
	}
	m.begin(now)
	deleted := make(map[string][]DeletedTopic, len(topics))
	for _, t := range topics {
		deleted[t.Name] = append(deleted[t.Name], t)
	}
	for _, g := range m.sorted() {
		if s := g.share; s != nil {
			for _, t := range topics {
				s.ledger.forget(t.ID)
			}
			s.settle()
		}
		named := false
		for topic := range g.offsets {
			named = named || len(deleted[topic]) > 0
		}
		if !named {
			continue // most groups: their offsets need not be sorted
		}
		gone := slices.DeleteFunc(g.places(""), func(p topicPartition) bool {
			return !slices.ContainsFunc(deleted[p.topic], g.offsets[p.topic][p.partition].latest().isOf)
		})
		m.forget(g, gone, func(error) {})
	}
	return m.end()
}
