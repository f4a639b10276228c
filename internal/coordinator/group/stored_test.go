package group

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

// What a coordinator derives from the log, or begins anew.
const (
	groupNotStored = "group: state out future members static unled pending votes joining unsynced initial newcomers delay left " +
		"storing topics topicsKnown offsets logged kept writes join sync began stats memory"
	classicOnly     = "group: kind protocol order leader"
	clientNotStored = "Client: Creator"
)

func loadRecords(records ...Record) (m *Machine, err error) {
	m = New(Config{})
	for _, r := range records {
		err = errors.Join(err, m.Load(r, epoch))
	}
	return m, err
}

func TestEveryFieldOfAnOffsetIsStored(t *testing.T) {
	trip := func(c *committed) (committed, error) {
		var b records
		b.offset("g", "t", 3, c)
		m, err := loadRecords(b.done()...)
		if err != nil {
			return committed{}, err
		}
		return m.groups["g"].offsets["t"][3].committed, nil
	}
	const derived = "committed: postdated"
	roundtrip.Check(t, func(c *committed) (committed, error) { c.expires = -1; return trip(c) }, derived)
	roundtrip.Check(t, func(c *committed) (committed, error) { c.expires, c.origin = -1, 0; return trip(c) }, derived)
	// Kafka's only value with a time of expiry has no room for the newer fields.
	roundtrip.Check(t, trip, derived, "committed: epoch origin topicID")
}

func TestEveryFieldOfAClassicGroupIsStored(t *testing.T) {
	roundtrip.Check(t, func(g *group) (group, error) {
		g.leader = g.order[1]
		for _, x := range g.order { // only the generation's protocol is stored
			x.protocols = x.protocols[:1]
			x.protocols[0].name = *g.protocol
		}
		m, err := loadRecords(Record{groupKey(g.name), g.record(func(x *member) []byte { return x.assignment })})
		return *m.loaded(g.name), err
	}, groupNotStored, "group: consumers share", clientNotStored, "member: fresh unheard unsynced joins syncs session counted")
}

func TestEveryFieldOfAConsumerGroupIsStored(t *testing.T) {
	for _, progress := range []progress{unrevoked, unreleased} {
		roundtrip.Check(t, func(g *group) (group, error) {
			roundtrip.Each(g, func(s *partitionSet) { *s = setOf(*s) })
			c := g.consumers
			members := slices.Collect(maps.Values(c.members))
			c.members, c.patterns, c.owners = map[string]*consumer{}, map[string]*pattern{}, map[partitionID]ownership{}
			c.unsaved.epoch = true
			for _, x := range members {
				if x.progress = progress; progress != unrevoked {
					x.revoking = nil
				}
				for _, p := range slices.Concat(x.assigned, x.revoking) {
					c.owners[p] = ownership{x, p.index + 1}
				}
				p := x.subscription.pattern
				c.members[x.id], c.patterns[p.text], c.unsaved.patterns = x, p, append(c.unsaved.patterns, p.text)
				c.changed(x, allRecords)
			}
			m, err := loadRecords(g.takeUnsaved()...)
			m.buildConsumerGroup(m.loaded(g.name), m.staged[g.name])
			return *m.loaded(g.name), err
		}, groupNotStored, classicOnly, clientNotStored, "group: share",
			"consumerGroup: static classics subscriptions assignor review overdue answers unsaved estimated undowngradable",
			"consumer: settled unsaved confirmed unheard unsynced session deadline silent late",
			"subscription: key members", "pattern: re subscriptions size matches seen")
	}
}

func TestEveryFieldOfAShareGroupIsStored(t *testing.T) {
	roundtrip.Check(t, func(g *group) (group, error) {
		roundtrip.Each(g, func(s *partitionSet) { *s = setOf(*s) })
		roundtrip.Each(g, func(s *slotStatus) { *s = *s%deleting + 1 })
		s := g.share
		members := s.sorted()
		s.g, s.members, s.unsaved = g, map[string]*shareMember{}, map[string]recordKinds{}
		s.newEpoch, s.ledger.unsaved = true, true
		for _, x := range members {
			s.members[x.id], s.unsaved[x.id] = x, allRecords
		}
		m, err := loadRecords(s.takeUnsaved()...)
		newShareGroup(m, m.loaded(g.name)).restore(m.staged[g.name])
		return *m.loaded(g.name), err
	}, groupNotStored, classicOnly, clientNotStored, "group: consumers",
		"shareGroup: m g calls wake review expired newEpoch unsaved", "shareMember: session silent unheard",
		"ledger: m group settle unsaved due pending refused planned storing retry pause checked creator", "slot: sent epoch refused")
}

func TestEveryFieldOfASealIsStored(t *testing.T) {
	roundtrip.Check(t, func(s *Seal) (Seal, error) {
		m, err := loadRecords(Record{consumerKey(keySeal, s.Mirror), s.value()})
		return m.seals.stored[s.Mirror], err
	})
}
