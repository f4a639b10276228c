package group

import (
	"cmp"
	"maps"
	"slices"
)

// stagedKey is a key of a KIP-848 group, without the group.
type stagedKey struct {
	kind int16
	name string // of the member or regular expression
}

// staged has the last value of each key of a KIP-848 group while the log is read. The group is
// built from them at the end, so it does not matter which older records compaction has removed,
// even while they are read.
type staged map[stagedKey]any

// stage takes in a record. r is in its key, after the group.
func (m *Machine) stage(kind int16, group string, r *reader, value []byte) error {
	key := stagedKey{kind: kind}
	if key.named() {
		key.name = r.string()
	}
	if r.err != nil {
		return r.err
	}
	if value == nil {
		if delete(m.staged[group], key); len(m.staged[group]) == 0 {
			delete(m.staged, group)
		}
		return nil
	}
	v, err := readConsumerValue(kind, value)
	if err != nil {
		return err
	}
	if m.staged[group] == nil {
		m.staged[group] = make(staged)
	}
	m.staged[group][key] = v
	return nil
}

func (k stagedKey) named() bool {
	return !slices.Contains([]int16{keyEpoch, keyTopics, keyTargetEpoch, keyShareEpoch, keyShareTargetEpoch, keyShareLedger}, k.kind)
}

// takeStaged removes a value, and returns it or the zero value.
func takeStaged[V any](s staged, kind int16, name string) (V, bool) {
	v, found := s[stagedKey{kind, name}].(V)
	delete(s, stagedKey{kind, name})
	return v, found
}

func (s staged) sorted() []stagedKey {
	return slices.SortedFunc(maps.Keys(s), func(a, b stagedKey) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// keys returns the encoded keys, that of the epoch first.
func (s staged) keys(group string) (all [][]byte) {
	for _, k := range s.sorted() {
		if k.named() {
			all = append(all, consumerKey(k.kind, group, k.name))
		} else {
			all = append(all, consumerKey(k.kind, group))
		}
	}
	return all
}

// buildStaged makes the KIP-848 and share groups of the log, and deletes the records that a conversion or a
// removal has left when it was interrupted.
func (m *Machine) buildStaged() {
	for _, name := range slices.Sorted(maps.Keys(m.staged)) {
		g, s := m.loaded(name), m.staged[name]
		if _, exists := s[stagedKey{kind: keyEpoch}]; exists && !g.logged {
			m.buildConsumerGroup(g, s)
			g.consumers.unsaved.stray = s.keys(name)
			m.settle(g)
			continue
		}
		if _, exists := s[stagedKey{kind: keyShareEpoch}]; exists && !g.logged && name != "" {
			if newShareGroup(m, g).restore(s); len(s) == 0 {
				m.settle(g)
				continue
			}
		}
		for _, key := range s.keys(name) {
			g.out.records = append(g.out.records, Record{Key: key})
		}
		m.send(g)
	}
	m.staged = nil
}

// buildConsumerGroup takes from s what belongs to the group.
func (m *Machine) buildConsumerGroup(g *group, s staged) {
	c := m.becomeConsumerGroup(g)
	epoch, _ := takeStaged[storedEpoch](s, keyEpoch, "")
	targets, _ := takeStaged[storedEpoch](s, keyTargetEpoch, "")
	g.generation, g.changed, c.inputs = max(epoch.epoch, 0), max(targets.tagged, 0), epoch.tagged
	currents := make(map[*consumer]storedCurrent)
	for _, k := range s.sorted() {
		if stored, ok := s[k].(storedMember); ok && k.name != "" && c.static[stored.instance] == nil {
			delete(s, k)
			x := m.restoreConsumer(g, k.name, stored)
			x.target, _ = takeStaged[partitionSet](s, keyTarget, x.id)
			currents[x], _ = takeStaged[storedCurrent](s, keyCurrent, x.id)
		}
	}
	for text, p := range c.patterns {
		stored, _ := takeStaged[storedPattern](s, keyPattern, text)
		p.topics, p.resolved = stored.topics, stored.resolved
	}
	for _, x := range c.members {
		x.unsaved = 0
	}
	c.unsaved = unsaved{}
	m.restorePartitions(g, currents)
	// The last flush may be incomplete, and the topics may have changed.
	if c.review = ifTargetsChange; targets.epoch != epoch.epoch || g.generation == 0 {
		c.review = always
	}
	m.enterConsumerState(g, g.consumerState())
}

func (m *Machine) restoreConsumer(g *group, id string, stored storedMember) *consumer {
	c := g.consumers
	x := m.addConsumer(g, id, stored.instance)
	c.setProfile(x, stored.profile)
	c.subscribe(x, stored.names, stored.regex, nil)
	if p := x.subscription.pattern; p != nil && p.re == nil {
		p.re, _ = compilePattern(p.text) // without it the stored topics stay
	}
	m.heard(g, x)
	x.unheard = true
	return x
}

// restorePartitions gives each partition one owner. After an incomplete flush the log can have two.
// The later one got it only after the other had released it.
func (m *Machine) restorePartitions(g *group, currents map[*consumer]storedCurrent) {
	c := g.consumers
	members := c.sorted()
	for _, x := range members {
		for p, since := range currents[x].since {
			if o, taken := c.owners[p]; !taken || since > o.since {
				c.owners[p] = ownership{x, since}
			}
		}
	}
	for _, x := range members {
		stored := currents[x]
		own := func(p partitionID) bool { return c.owners[p].member == x }
		x.epoch, x.previous, x.progress = stored.epoch, stored.previous, stored.progress
		x.assigned, _ = stored.assigned.split(own)
		x.revoking, _ = stored.revoking.split(func(p partitionID) bool { return own(p) && !x.assigned.has(p) })
		if len(x.assigned)+len(x.revoking) < len(stored.since) {
			c.changed(x, currentRecord)
		}
		if x.progress == reconciled && x.epoch == g.generation && !slices.Equal(x.assigned, x.target) {
			x.progress = unreleased
		}
		if len(x.revoking) > 0 {
			x.progress = unrevoked
			m.expect(x)
		}
	}
}
