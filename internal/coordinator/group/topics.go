package group

import "time"

// Topic is what assignments depend on.
type Topic struct {
	Name       string
	ID         [16]byte
	Partitions int32
}

// Topics are the topics of the cluster at one time. They never change, so machines can share them.
type Topics struct {
	byName map[string]*Topic
	byID   map[[16]byte]*Topic
}

// NewTopics takes over a list.
func NewTopics(list []Topic) *Topics {
	t := &Topics{make(map[string]*Topic, len(list)), make(map[[16]byte]*Topic, len(list))}
	for i := range list {
		t.byName[list[i].Name], t.byID[list[i].ID] = &list[i], &list[i]
	}
	return t
}

// SetTopics replaces the topics that KIP-848 groups are assigned from. The first call comes before
// Loaded. Any call makes groups resolve their regular expressions again, so the caller also makes
// one when ACLs have changed.
func (m *Machine) SetTopics(now time.Time, topics *Topics) Effects {
	if m.resigned || topics == m.topics {
		return Effects{}
	}
	m.begin(now)
	m.topics = topics
	m.reviewConsumerGroups()
	return m.end()
}

// reviewConsumerGroups rebalances the groups whose topics or assignor have changed.
func (m *Machine) reviewConsumerGroups() {
	if m.stats.ConsumerGroups+m.stats.ShareGroups == 0 {
		return
	}
	for _, g := range m.sorted() {
		if c := g.consumers; c != nil && len(c.members) > 0 {
			c.review = max(c.review, ifInputsChanged)
			m.settle(g)
		} else if s := g.share; s != nil {
			s.review = max(s.review, ifTargetsChange)
			s.settle()
		}
	}
}
