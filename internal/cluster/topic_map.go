package cluster

import (
	"iter"
	"uuid"
)

// TopicMap holds topics by name and by id. Unlike a Go map it is a value: changing a copy leaves the
// original as it is, and the two share what has not changed. The zero value is empty.
type TopicMap struct {
	byName *trie[string, Topic]
	byID   *trie[uuid.UUID, *trie[string, Topic]] // keys that were edited by hand may share an id
}

// TopicMapOf converts a Go map.
func TopicMapOf(topics map[string]Topic) (m TopicMap) {
	for name, t := range topics {
		m.Set(name, t)
	}
	return m
}

// Len returns the number of topics.
func (m TopicMap) Len() int { return m.byName.len() }

// Get returns a topic, or the zero value.
func (m TopicMap) Get(name string) Topic { return m.byName.get(name) }

// Lookup returns a topic, and whether it exists.
func (m TopicMap) Lookup(name string) (Topic, bool) { return m.byName.lookup(name) }

// All yields the topics in no order.
func (m TopicMap) All() iter.Seq2[string, Topic] { return m.byName.all() }

// ChangedSince yields the name of each topic that was set or deleted between two maps, in time
// proportional to their number. If the maps were built separately, it yields all names in either.
func (m TopicMap) ChangedSince(old TopicMap) iter.Seq[string] {
	return m.byName.changedSince(old.byName)
}

// NameOf returns the name of the topic that has an id in the Kafka protocol.
func (m TopicMap) NameOf(id uuid.UUID) (name string, ok bool) {
	m.byID.get(id).walk(func(s trieSlot[string, Topic]) bool {
		name, ok = s.key, id != uuid.Nil()
		return false
	})
	return name, ok
}

// TopicByID finds a topic by its id.
func (v *View) TopicByID(id string) (name string, t Topic, ok bool) {
	for name, t := range v.Topics.byID.get(uuidOrNil(id)).all() {
		if t.ID == id {
			return name, t, true
		}
	}
	return "", Topic{}, false
}

// Set adds or replaces a topic.
func (m *TopicMap) Set(name string, t Topic) {
	if m.Get(name).ID != t.ID {
		m.Delete(name)
	}
	s, id := slotOf(name, t), uuidOrNil(t.ID)
	m.byName, m.byID = m.byName.with(s), m.byID.with(slotOf(id, m.byID.get(id).with(s)))
}

// Delete removes a topic if it exists.
func (m *TopicMap) Delete(name string) {
	if t, ok := m.Lookup(name); ok {
		id := uuidOrNil(t.ID)
		rest := m.byID.get(id).without(name)
		m.byName, m.byID = m.byName.without(name), m.byID.withIf(rest != nil, id, rest)
	}
}

func uuidOrNil(id string) uuid.UUID {
	if parsed, err := uuid.Parse(id); err == nil {
		return parsed
	}
	return uuid.Nil()
}
