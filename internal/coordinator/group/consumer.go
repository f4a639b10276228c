package group

import (
	"cmp"
	"encoding/binary"
	"maps"
	"regexp"
	"slices"
	"time"
)

// consumerGroup is what a KIP-848 group has in place of the classic members. Its epoch is the
// group's generation, and every epoch has its target assignment at once.
type consumerGroup struct {
	members  map[string]*consumer
	static   map[string]*consumer // by instance id
	classics int                  // members that speak the classic protocol

	subscriptions map[string]*subscription // by key
	patterns      map[string]*pattern      // by text

	// owners has every partition that is assigned to a member or that it has not yet released.
	owners map[partitionID]ownership

	assignor string
	inputs   int64 // a hash of the topics and the assignor that the targets were computed with

	// What the requests and timers since the last flush have left to do.
	review  review
	overdue bool // a timer of a member has fired
	answers []answer
	unsaved unsaved
	// estimated is set while the group's footprint needs to be counted again.
	estimated bool

	// undowngradable is the epoch in which the classic record was too large, or 0.
	undowngradable int32
}

// review says when the group gets a new epoch at the next flush. Each includes those before it.
type review uint8

const (
	never review = iota
	ifInputsChanged
	ifTargetsChange
	always
)

// ownership is who has a partition, and since which of its epochs (KIP-1251).
type ownership struct {
	member *consumer
	since  int32
}

// progress is how far a member is on its way to its target. The numbers are stored.
type progress int8

const (
	reconciled progress = 0 // it has the target of its epoch
	unrevoked  progress = 1 // it must release partitions before it gets the next epoch
	unreleased progress = 2 // it waits for partitions that others must release
)

// Member epochs that mean something else.
const (
	epochJoin        = 0
	epochLeave       = -1
	epochStaticLeave = -2 // a static member has stopped, and its target waits for it
)

// consumer is a member of a KIP-848 group.
type consumer struct {
	id string
	profile
	subscription *subscription

	epoch    int32
	previous int32 // the epoch that its client has if the last response was lost
	progress progress
	settled  time.Time // settleTime after it got its epoch

	target   partitionSet // what it shall have in the group's epoch
	assigned partitionSet // what it may use
	revoking partitionSet // what it was told to release

	unsaved   recordKinds
	confirmed bool // its client has reported that it has exactly what is assigned
	unheard   bool // it is in the log, and this machine has not heard it yet
	unsynced  bool // it is a classic member whose SyncGroup is missing

	session      timer
	deadline     timer // for releasing partitions; of a classic member, for JoinGroup or SyncGroup
	silent, late bool  // the timers have fired
}

// profile is what a member says of itself, apart from its subscription. Empty strings are null.
type profile struct {
	instance, rack, assignor string
	client                   Client
	rebalanceTimeout         time.Duration
	classic                  *classicProfile // nil for a member that speaks KIP-848
}

// classicProfile is from the last JoinGroup of a member. It is never changed.
type classicProfile struct {
	sessionTimeout time.Duration
	protocols      []protocol // at least one
}

func (p *classicProfile) offer(name string) (protocol, bool) {
	i := slices.IndexFunc(p.protocols, func(q protocol) bool { return q.name == name })
	if i < 0 {
		return protocol{}, false
	}
	return p.protocols[i], true
}

// subscription is shared by the members of a group that subscribe to the same.
type subscription struct {
	key     string
	names   []string // sorted
	pattern *pattern // nil for none
	members int
}

func (s *subscription) regex() string {
	if s.pattern == nil {
		return ""
	}
	return s.pattern.text
}

// topics may have a name twice, and names that no topic has.
func (s *subscription) topics() []string {
	if s.pattern == nil {
		return s.names
	}
	return slices.Concat(s.names, s.pattern.topics)
}

// becomeConsumerGroup makes a group without classic members a KIP-848 group.
func (m *Machine) becomeConsumerGroup(g *group) *consumerGroup {
	g.kind, g.kept = consumerProtocol, true
	g.consumers = &consumerGroup{
		members: make(map[string]*consumer), static: make(map[string]*consumer),
		subscriptions: make(map[string]*subscription), patterns: make(map[string]*pattern),
		owners: make(map[partitionID]ownership), assignor: m.cfg.Consumer.Assignors[0], estimated: true,
	}
	m.stats.ConsumerGroups++
	g.countSubscribed()
	return g.consumers
}

// addConsumer adds a member without a subscription. Its id and instance id must be free.
func (m *Machine) addConsumer(g *group, id, instance string) *consumer {
	c := g.consumers
	x := &consumer{id: id, profile: profile{instance: instance}}
	fired := func(flag *bool) func() {
		return func() {
			*flag, c.overdue = true, true
			m.settle(g)
		}
	}
	x.session.fire, x.deadline.fire = fired(&x.silent), fired(&x.late)
	c.members[id] = x
	if instance != "" {
		c.static[instance] = x
	}
	c.subscribe(x, nil, "", nil)
	c.changed(x, allRecords)
	m.stats.Members++
	return x
}

// removeConsumer frees a member's partitions. The caller sees to the group's epoch.
func (m *Machine) removeConsumer(g *group, x *consumer) {
	c := g.consumers
	c.hold(x, nil, nil)
	c.unsubscribe(x.subscription)
	c.setProfile(x, profile{instance: x.instance})
	m.timers.stop(&x.session)
	m.timers.stop(&x.deadline)
	delete(c.members, x.id)
	delete(c.static, x.instance)
	c.unsaved.gone = append(c.unsaved.gone, x.id)
	m.stats.Members--
}

// dismiss removes a member and has its partitions assigned to the others.
func (m *Machine) dismiss(g *group, x *consumer) {
	m.removeConsumer(g, x)
	g.consumers.review = always
}

// succeed gives the place of a static member to a new id, without a rebalance.
func (m *Machine) succeed(g *group, old *consumer, id string) *consumer {
	c, p, s := g.consumers, old.profile, old.subscription
	x := m.addConsumer(g, id, "")
	c.subscribe(x, s.names, s.regex(), nil) // while the old member keeps the pattern resolved
	m.removeConsumer(g, old)
	c.setProfile(x, p)
	c.static[p.instance], x.target = x, old.target
	return x
}

// setProfile does not change the index of instance ids.
func (c *consumerGroup) setProfile(x *consumer, p profile) {
	if p == x.profile {
		return
	}
	if x.classic != nil {
		c.classics--
	}
	if p.classic != nil {
		c.classics++
	}
	if p.assignor != x.assignor {
		c.review = max(c.review, ifInputsChanged)
	}
	x.profile = p
	c.changed(x, memberRecord)
}

// subscribe sets a member's subscription, and reports whether it is another one. The names are
// sorted and distinct. re is needed if the group does not have the regular expression yet.
func (c *consumerGroup) subscribe(x *consumer, names []string, regex string, re *regexp.Regexp) bool {
	old := x.subscription
	if old != nil && old.regex() == regex && slices.Equal(old.names, names) {
		return false
	}
	var key []byte
	for _, part := range append([]string{regex}, names...) {
		key = append(binary.AppendUvarint(key, uint64(len(part))), part...)
	}
	s := c.subscriptions[string(key)]
	if s == nil {
		s = &subscription{key: string(key), names: names}
		c.subscriptions[s.key] = s
		if regex != "" {
			s.pattern = cmp.Or(c.patterns[regex], &pattern{text: regex, re: re, size: patternSize(regex)})
			s.pattern.subscriptions++
			c.patterns[regex] = s.pattern
		}
	}
	s.members++
	if x.subscription = s; old != nil {
		c.unsubscribe(old)
	}
	c.changed(x, memberRecord)
	return true
}

func (c *consumerGroup) unsubscribe(s *subscription) {
	if s.members--; s.members > 0 {
		return
	}
	delete(c.subscriptions, s.key)
	if p := s.pattern; p != nil {
		if p.subscriptions--; p.subscriptions == 0 {
			delete(c.patterns, p.text)
			c.unsaved.patterns = append(c.unsaved.patterns, p.text)
		}
	}
}

// subscribed reports whether a member subscribes to a topic.
func (c *consumerGroup) subscribed(topic string) bool {
	in := func(names []string) bool { _, found := slices.BinarySearch(names, topic); return found }
	for _, s := range c.subscriptions {
		if in(s.names) || s.pattern != nil && in(s.pattern.topics) {
			return true
		}
	}
	return false
}

// hold sets the partitions of a member. Those that are new to it are its own from its present
// epoch on, and must be free.
func (c *consumerGroup) hold(x *consumer, assigned, revoking partitionSet) {
	if slices.Equal(assigned, x.assigned) && slices.Equal(revoking, x.revoking) {
		return
	}
	for _, p := range slices.Concat(x.assigned, x.revoking) {
		if !assigned.has(p) && !revoking.has(p) {
			delete(c.owners, p)
		}
	}
	for _, p := range slices.Concat(assigned, revoking) {
		if o, taken := c.owners[p]; !taken {
			c.owners[p] = ownership{x, x.epoch}
		} else if o.member != x {
			panic("BUG: a partition would have two owners")
		}
	}
	x.assigned, x.revoking, x.confirmed = assigned, revoking, false
	c.changed(x, currentRecord)
}

func (c *consumerGroup) free(p partitionID) bool { return c.owners[p].member == nil }

// sorted has the static members first, by instance id, so that one that returns keeps its ranges.
func (c *consumerGroup) sorted() []*consumer {
	return slices.SortedFunc(maps.Values(c.members), func(a, b *consumer) int {
		if (a.instance == "") != (b.instance == "") {
			return cmp.Compare(b.instance, a.instance)
		}
		return cmp.Or(cmp.Compare(a.instance, b.instance), cmp.Compare(a.id, b.id))
	})
}

// sessionOf is how long a member may be silent.
func (m *Machine) sessionOf(g *group, x *consumer) time.Duration {
	if x.classic != nil {
		return x.classic.sessionTimeout
	}
	return m.cfg.Consumer.timingOf(g.name).SessionTimeout
}

// heard begins a member's session anew.
func (m *Machine) heard(g *group, x *consumer) {
	x.unheard, x.silent = false, false
	m.timers.set(&x.session, m.now.Add(m.sessionOf(g, x)))
}

// expect gives a member its rebalance timeout for the next step, unless that is running.
func (m *Machine) expect(x *consumer) {
	if x.deadline.pos == 0 && !x.late {
		m.timers.set(&x.deadline, m.now.Add(x.rebalanceTimeout))
	}
}

// excuse ends what expect began.
func (m *Machine) excuse(x *consumer) {
	m.timers.stop(&x.deadline)
	x.late = false
}

// dismissOverdue removes the members whose timers have fired and who have not been heard since.
func (m *Machine) dismissOverdue(g *group) {
	for _, x := range g.consumers.sorted() {
		switch {
		case x.silent:
			m.stats.ExpiredMembers++
		case x.late:
			m.stats.LateMembers++
		default:
			continue
		}
		m.dismiss(g, x)
	}
}
