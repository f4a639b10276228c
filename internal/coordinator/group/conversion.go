package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Conversions between the two types of group. The classic record decides which one the log holds:
// an upgrade deletes it last, and a downgrade writes it first.

// emigrant is a member of a classic group as an upgrade reads it.
type emigrant struct {
	*member
	subscription classicSubscription
	assigned     partitionSet
}

// emigrants reads the members of a classic group, or says why it cannot be upgraded for a new
// member with an instance id, which may be empty.
func (m *Machine) emigrants(g *group, instance string) ([]emigrant, *failure) {
	refuse := func(why string) ([]emigrant, *failure) {
		return nil, fail(kerr.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s.", g.name, why)
	}
	switch most := m.cfg.Consumer.MaxSize; {
	case len(g.order) == 0:
		return nil, nil
	case !m.cfg.Consumer.Migration.upgrades():
		return refuse("online upgrade is disabled")
	case g.kind != consumerProtocol:
		return refuse("the group does not use the consumer embedded protocol")
	case len(g.order) > most:
		return refuse("the group size exceeds the consumer group maximum size")
	case len(g.order) == most && (instance == "" || g.static[instance] == nil):
		return nil, fail(kerr.GroupMaxSizeReached, "The consumer group has reached its maximum capacity of %d members.", most)
	}
	all := make([]emigrant, len(g.order))
	for i, x := range g.order {
		s, subscribes := readSubscription(x.protocols[0].metadata)
		if own, ok := readSubscription(x.metadata(orEmpty(g.protocol))); ok {
			s, subscribes = own, true
		}
		assigned, userData, ok := readAssignment(x.assignment)
		switch {
		case !subscribes || !ok:
			return refuse("the embedded consumer protocol is malformed")
		case userData:
			return refuse("an unsupported custom assignor is in use. Switch its members to a default assignor first")
		}
		all[i] = emigrant{x, s, m.topics.identify(assigned)}
	}
	return all, nil
}

// upgrade makes a classic group a KIP-848 group, with its members and what they own. It changes
// nothing if it fails.
func (m *Machine) upgrade(g *group, instance string) *failure {
	emigrants, f := m.emigrants(g, instance)
	if f != nil {
		return f
	}
	if g.logged || len(emigrants) > 0 {
		m.stats.Upgrades++
	}
	m.timers.stop(&g.join)
	m.endSyncPhase(g)
	generation := max(g.generation, 0)
	g.reset()
	g.generation, g.joining, g.storing = generation, 0, false
	c := m.becomeConsumerGroup(g)
	c.review, c.unsaved.classic, g.logged = always, g.logged, false
	for _, e := range emigrants {
		m.answerSyncs(e.member, synced{err: kerr.RebalanceInProgress})
		m.timers.stop(&e.session)
		x := m.addConsumer(g, e.id, orEmpty(e.instance))
		c.setProfile(x, profile{x.instance, e.subscription.rack, "", e.client, e.rebalanceTimeout, &classicProfile{e.sessionTimeout, e.protocols}})
		c.subscribe(x, e.subscription.topics, "", nil)
		x.epoch, x.previous = generation, generation
		x.target, _ = e.assigned.split(c.free)
		c.hold(x, x.target, nil)
		m.heard(g, x)
	}
	for _, e := range emigrants {
		// A cooperative member keeps what it owned when it joined until it joins again, whatever
		// it was assigned since.
		x := c.members[e.id]
		retained, _ := m.topics.identify(e.subscription.owned).split(c.free)
		x.target = x.target.union(retained)
		c.hold(x, x.target, nil)
		for _, w := range e.joins {
			m.answerJoin(g, x, call{waiter: w, req: &kmsg.JoinGroupRequest{Version: w.version, MemberID: x.id}}, e.subscription)
		}
	}
	return nil
}

// mayDowngrade reports whether only classic members are left, and they are in one generation. The
// classic group then fences none of them.
func (m *Machine) mayDowngrade(g *group) bool {
	c := g.consumers
	if c.classics == 0 || c.classics < len(c.members) || c.classics > m.cfg.MaxSize ||
		!m.cfg.Consumer.Migration.downgrades() || c.undowngradable == g.generation {
		return false
	}
	var first *consumer
	for _, x := range c.members {
		if first == nil {
			first = x
		}
		if x.unsynced || x.unheard || x.epoch != first.epoch {
			return false
		}
	}
	_, shared := c.sharedProtocol(first.classic.protocols, nil)
	return shared
}

// downgrade stores a KIP-848 group without such members as a classic group, and then is one. The
// log must hold all that has changed.
func (m *Machine) downgrade(g *group) {
	c := g.consumers
	members := c.sorted()
	value := m.classicValue(g, members)
	g.out.converting = true
	m.write(g, []Record{{groupKey(g.name), encoded(value.AppendTo(nil))}}, func(err error) {
		if g.out.converting = false; m.resigned {
			return
		}
		if err != nil {
			c.undowngradable = g.generation
			m.refuseWaiting(g, metadataRefusal(err))
			if m.settle(g); !tooLarge(refusal(err)) {
				c.undowngradable = 0 // the next request tries again
			}
			return
		}
		g.out.records = g.consumerTombstones()
		for _, x := range members {
			m.removeConsumer(g, x)
		}
		g.consumers = nil
		g.countConsumers()
		m.stats.ConsumerGroups--
		m.stats.Downgrades++
		m.adopt(g, value)
		for _, x := range g.order {
			m.touch(x)
		}
		m.electLeader(g)
		m.send(g)
	})
}

// classicValue is the record of a downgraded group. It has no leader.
func (m *Machine) classicValue(g *group, members []*consumer) kmsg.GroupMetadataValue {
	v := kmsg.NewGroupMetadataValue()
	v.Version, v.ProtocolType, v.Generation, v.CurrentStateTimestamp = valueGroup, consumerProtocol, g.generation, g.changed
	if len(members) == 0 {
		return v
	}
	name, _ := g.consumers.sharedProtocol(members[0].classic.protocols, nil)
	v.Protocol, v.Generation = &name, members[0].epoch
	for _, x := range members {
		p, _ := x.classic.offer(name)
		v.Members = append(v.Members, kmsg.GroupMetadataValueMember{
			MemberID: x.id, InstanceID: orNull(x.instance), ClientID: x.client.ID, ClientHost: x.client.Host,
			RebalanceTimeoutMillis: int32(x.rebalanceTimeout.Milliseconds()), SessionTimeoutMillis: int32(x.classic.sessionTimeout.Milliseconds()),
			Subscription: p.metadata, Assignment: m.topics.classicAssignment(x.assigned.union(x.revoking), p.metadata),
		})
	}
	return v
}

// electLeader begins a rebalance in a group that was downgraded: its assignment is incomplete, and
// no member knows that it must watch the topics.
func (m *Machine) electLeader(g *group) {
	if g.unled && g.state == stable {
		m.prepare(g)
	}
	g.unled = false
}

// identify leaves out topics that do not exist.
func (t *Topics) identify(places []topicPartition) partitionSet {
	var list []partitionID
	for _, p := range places {
		if topic := t.byName[p.topic]; topic != nil {
			list = append(list, partitionID{topic.ID, p.partition})
		}
	}
	return setOf(list)
}
