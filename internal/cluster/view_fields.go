package cluster

import "encoding/json"

// viewField applies the changes of one kind of key to a draft. If put returns an error, the value
// is invalid and the view keeps the last valid one.
type viewField struct {
	put    func(*draft, parsedKey, item) error
	delete func(*draft, parsedKey)
}

// then returns a field that also calls changed after each put and delete.
func (f viewField) then(changed func(*draft, parsedKey)) viewField {
	return viewField{
		func(d *draft, k parsedKey, it item) error { defer changed(d, k); return f.put(d, k, it) },
		func(d *draft, k parsedKey) { defer changed(d, k); f.delete(d, k) },
	}
}

// valueField holds a single key's value.
func valueField[V any](at func(*View) *V, decode func(item) (V, error)) viewField {
	put := func(d *draft, _ parsedKey, it item) (err error) {
		if *at(d.next), err = decode(it); err != nil {
			*at(d.next) = *at(d.old)
		}
		return err
	}
	return viewField{put, func(d *draft, _ parsedKey) { *at(d.next) = *new(V) }}
}

// mapField holds a directory of keys. at locates a key's entry in a view. load completes a decoded
// value with etcd's revisions, and validates it.
func mapField[K comparable, V any](at func(*View, parsedKey) (*map[K]V, K), load func(*V, parsedKey, item) error) viewField {
	put := func(d *draft, k parsedKey, it item) error {
		m, key := at(d.next, k)
		v, err := decode(it.value, func(v *V) error { return load(v, k, it) })
		known := err == nil
		if old, _ := at(d.old, k); !known {
			v, known = (*old)[key]
		}
		if known {
			writable(d, m)[key] = v
		}
		return err
	}
	return viewField{put, func(d *draft, k parsedKey) {
		m, key := at(d.next, k)
		delete(writable(d, m), key)
	}}
}

// strictField holds a directory of keys that operators write, and also reports misspelt and missing
// fields. The view then keeps the last valid value. If there is none it uses the flawed one, which
// release 0.1.0 accepted.
func strictField[K comparable, V any](at func(*View, parsedKey) (*map[K]V, K), load func(*V, parsedKey, item) error, required ...string) viewField {
	lenient := mapField(at, load)
	return viewField{func(d *draft, k parsedKey, it item) error {
		m, key := at(d.next, k)
		last, known := (*m)[key]
		if old, _ := at(d.old, k); !known {
			last, known = (*old)[key]
		}
		err := lenient.put(d, k, it)
		if err == nil {
			err = checkFields[V](it.value, required...)
		}
		if err != nil && known {
			writable(d, m)[key] = last
		}
		return err
	}, lenient.delete}
}

func counterField(at func(*View) *Counter) viewField {
	return valueField(at, func(it item) (Counter, error) {
		c, err := decode(it.value, (*Counter).check)
		c.ModRevision = it.modRevision
		return c, err
	})
}

// putTopic follows the rules of strictField.
func putTopic(d *draft, k parsedKey, it item) error {
	last, known := d.next.Topics.Lookup(k.name)
	if !known {
		last, known = d.old.Topics.Lookup(k.name)
	}
	t, err := decode(it.value, (*Topic).check)
	t.CreateRevision, t.ModRevision = it.createRevision, it.modRevision
	if err == nil {
		d.next.Topics.Set(k.name, t)
		if err = checkFields[Topic](it.value); t.ID == last.ID && t.Mirror.reverts(last.Mirror) {
			err = errIncomplete
		}
	}
	if err == nil {
		return nil
	}
	if known {
		d.next.Topics.Set(k.name, last)
	}
	return explainTopic(k.name, it.value, d.next.Topics.Get(k.name), d.next.topicDefaults(), err)
}

// pagesField drops a node's status together with its first page.
func pagesField() viewField {
	pages := mapField(func(v *View, k parsedKey) (*map[pageKey]NodeStatus, pageKey) { return &v.pages, pageKey{k.id, k.page} }, loadStatus)
	return viewField{pages.put, func(d *draft, k parsedKey) {
		if pages.delete(d, k); k.page == 0 {
			delete(writable(d, &d.next.Status), k.id)
		}
	}}
}

// statusField does not decode the copy of a status that is in pages.
func statusField() viewField {
	whole := mapField(func(v *View, k parsedKey) (*map[int32]NodeStatus, int32) { return &v.Status, k.id }, loadStatus).then(markRepaged)
	return viewField{func(d *draft, k parsedKey, it item) error {
		if _, paged := d.next.pages[pageKey{k.id, 0}]; paged && json.Valid(it.value) {
			return nil
		}
		return whole.put(d, k, it)
	}, whole.delete}
}

func markRepaged(d *draft, k parsedKey) { d.repaged[k.id] = true }

func loadStatus(s *NodeStatus, k parsedKey, _ item) error { return s.check(k.id) }

func loadNode(n *Node, k parsedKey, it item) error {
	n.Lease, n.ModRevision = it.lease, it.modRevision
	return n.check(k.id)
}

// putAssignment follows the rules of mapField.
func putAssignment(d *draft, k parsedKey, it item) error {
	a, err := decodeAssignment(it)
	if k.tp.Topic = sharedName(k.tp.Topic); err == nil {
		d.next.Assignments.Set(k.tp, a)
	} else if last, known := d.old.Assignments.Lookup(k.tp); known {
		d.next.Assignments.Set(k.tp, last)
	}
	return err
}

func loadTombstone(t *Tombstone, _ parsedKey, it item) error {
	t.ModRevision = it.modRevision
	return t.check()
}

func loadOp(op *Op, _ parsedKey, it item) error {
	op.CreateRevision, op.ModRevision = it.createRevision, it.modRevision
	return checkOp(op, it.value)
}

func loadWish(w *NodeWish, _ parsedKey, it item) error {
	w.ModRevision = it.modRevision
	return w.check()
}

func loadBrokerConfig(c *BrokerConfig, _ parsedKey, it item) error {
	c.ModRevision = it.modRevision
	return nil
}

func loadGroupConfig(c *GroupConfig, _ parsedKey, it item) error {
	c.ModRevision = it.modRevision
	return nil
}

func decodeMeta(it item) (*Meta, error) {
	m, err := decode(it.value, (*Meta).check)
	m.CreateRevision, m.ModRevision = it.createRevision, it.modRevision
	return &m, err
}

// decodeFreeze accepts any value, because the key's existence is what freezes the cluster.
func decodeFreeze(value []byte) *Freeze {
	f, err := decode(value, func(*Freeze) error { return nil })
	if err != nil || f.Reason == "" {
		f.Reason = "the key frozen exists"
	}
	return &f
}

func putLevel(d *draft, _ parsedKey, it item) error {
	l, err := decode(it.value, func(l *Level) error { return l.after(d.old.Level) })
	if l.ModRevision = it.modRevision; err != nil {
		l = d.old.Level
	}
	d.next.Level = l
	return err
}

// putRebalance follows the rules of strictField for a single key.
func putRebalance(d *draft, _ parsedKey, it item) error {
	if d.next.Rebalance.ModRevision == 0 {
		d.next.Rebalance = d.old.Rebalance
	}
	r, err := decode(it.value, (*Rebalance).check)
	if err != nil {
		return err
	}
	r.ModRevision = it.modRevision
	if err = checkFields[Rebalance](it.value, "paused"); err == nil || d.next.Rebalance.ModRevision == 0 {
		d.next.Rebalance = r
	}
	return err
}

// putCandidate also keeps a candidate with an invalid value, because its key takes part in the election.
func putCandidate(d *draft, k parsedKey, it item) error {
	c, err := decode(it.value, func(*Candidate) error { return nil })
	if err != nil {
		c = Candidate{}
	}
	c.Key, c.Lease, c.CreateRevision = d.keys.Election()+"/"+k.name, it.lease, it.createRevision
	writable(d, &d.next.Candidates)[k.name] = c
	return err
}

// findWinner sets View.Winner to the candidate with the lowest create revision.
func findWinner(d *draft, _ parsedKey) {
	d.next.Winner = nil
	for _, c := range d.next.Candidates {
		if d.next.Winner == nil || c.CreateRevision < d.next.Winner.CreateRevision {
			d.next.Winner = &c
		}
	}
}
