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

// expireOffsets deletes the expired offsets of all groups, and then the groups of which nothing is left.
func (m *Machine) expireOffsets() {
	m.timers.set(&m.expiry, m.now.Add(m.cfg.OffsetsRetentionCheck))
	retention := m.cfg.OffsetsRetention
	if m.cfg.LongestRetention != nil {
		retention = m.cfg.LongestRetention(retention)
	}
	for _, g := range m.sorted() {
		m.renewUnfollowed(g)
		gone := m.expired(g, retention)
		g.eraseOffsets(gone, func(err error) {
			if err == nil && !m.resigned {
				m.stats.ExpiredOffsets += uint64(len(gone))
			}
			g.expireIfUnused()
		})
	}
}

// expireIfUnused deletes a group without members, offsets and pending work, if its type expires.
func (g *group) expireIfUnused() {
	if g.m.resigned || g.closed() || !g.membership.groupType().expires {
		return
	}
	inUse := g.state != empty || len(g.offsets) > 0 || len(g.pendingIDs) > 0
	if !inUse && !g.out.busy() {
		g.erase(func(*kerr.Error) {})
	}
}

// expired lists the offsets whose retention has passed, by topic and partition.
func (m *Machine) expired(g *group, retention time.Duration) (gone []topicPartition) {
	sighted := g.future
	g.future = nil
	if !g.offsetsMayExpire() {
		return nil
	}
	now := m.now.UnixMilli()
	if m.cfg.Reached != nil {
		now = min(now, m.cfg.Reached().UnixMilli())
	}
	for _, t := range g.listed(false) {
		if g.state != empty && g.membership.subscribes(t.Topic) {
			continue
		}
		for _, index := range t.Partitions {
			o := g.offsets[t.Topic][index]
			if o.pending > 0 || len(o.undecided) > 0 {
				continue
			}
			partition := topicPartition{topic: t.Topic, partition: index}
			start := g.retentionStart(o)
			agedInFuture := m.sight(g, sighted, partition, o, start, retention) && now > 0
			if agedInFuture || o.isOlderThan(retention, start, now) {
				gone = append(gone, partition)
			}
		}
	}
	return gone
}

// offsetsMayExpire reports whether it is known which offsets the members use. That holds for a group
// that has no members or never had any, and for consumers outside a classic rebalance.
func (g *group) offsetsMayExpire() bool {
	if g.protocolType == "" || g.state == empty {
		return true
	}
	return g.protocolType == consumerProtocol && (g.state == stable || g.state == reconciling)
}

// retentionStart returns the Unix ms of an offset's commit, or of its group's last member leaving if that is later.
func (g *group) retentionStart(o *offset) int64 {
	if g.state == empty && g.protocolType != "" {
		return max(o.at, g.changed)
	}
	return o.at
}

// isOlderThan reports whether a retention has passed between two times in Unix ms. A negative retention
// never passes. A time of expiry that the client has set replaces the retention.
func (o *offset) isOlderThan(retention time.Duration, start, now int64) bool {
	if o.expires >= 0 {
		return now >= o.expires
	}
	return retention >= 0 && now-start >= retention.Milliseconds()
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
	byName := make(map[string][]DeletedTopic, len(topics))
	for _, t := range topics {
		byName[t.Name] = append(byName[t.Name], t)
	}
	for _, g := range m.sorted() {
		g.membership.adapt(change{deletedTopics: topics})
		g.eraseOffsets(g.offsetsOfDeleted(byName), func(error) {})
	}
	return m.end()
}

// offsetsOfDeleted returns the partitions whose offsets belong to one of the deleted topics, which are given by name.
func (g *group) offsetsOfDeleted(deleted map[string][]DeletedTopic) []topicPartition {
	affected := false
	for topic := range g.offsets {
		affected = affected || len(deleted[topic]) > 0
	}
	if !affected {
		return nil // most groups: their offsets need not be sorted
	}
	return slices.DeleteFunc(g.offsetPartitions(), func(p topicPartition) bool {
		latest := g.offsets[p.topic][p.partition].latest()
		return !slices.ContainsFunc(deleted[p.topic], latest.isOf)
	})
}
