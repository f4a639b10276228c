package cluster

import (
	"errors"
	"maps"
	"strings"
)

// draft is the next view in the making. It shares maps with the published
// view until it changes them.
type draft struct {
	keys    Keys
	old     *View            // where last good values of unreadable keys come from
	next    *View            // allocated apart from the draft, so that a published view does not keep old alive
	own     map[keyKind]bool // maps that are no longer shared
	repaged map[int32]bool   // nodes for joinPages
	// reported is told of every value that makes no sense.
	reported func(rel string, it item, err error)
}

// revise begins a draft with everything the old view holds.
func revise(keys Keys, old *View, reported func(string, item, error)) *draft {
	return &draft{keys: keys, old: old, next: new(*old), own: map[keyKind]bool{}, repaged: map[int32]bool{}, reported: reported}
}

// reload begins an empty draft.
func reload(keys Keys, old *View, reported func(string, item, error)) *draft {
	d := revise(keys, old, reported)
	d.next = &View{Source: old.Source, EtcdClusterID: old.EtcdClusterID, Revision: old.Revision}
	return d
}

// writable makes a map of the draft its own.
func writable[K comparable, V any](d *draft, kind keyKind, m *map[K]V) map[K]V {
	if !d.own[kind] {
		d.own[kind] = true
		*m = maps.Clone(*m)
		if *m == nil {
			*m = map[K]V{}
		}
	}
	return *m
}

// set is put for one kind of value: decode, check, store.
func set[K comparable, V any](d *draft, kind keyKind, m *map[K]V, old map[K]V, key K, it item, check func(*V) error) error {
	v, err := decode(it.value, check)
	if err != nil {
		if last, ok := old[key]; ok {
			writable(d, kind, m)[key] = last
		}
		return err
	}
	writable(d, kind, m)[key] = v
	return nil
}

// put takes in a key's value.
func (d *draft) put(rel string, it item) {
	k, n, o := parseKey(rel), d.next, d.old
	var err error
	switch k.kind {
	case kindOther:
		return
	case kindMeta:
		var m Meta
		if m, err = decode(it.value, (*Meta).check); err == nil {
			m.CreateRevision, m.ModRevision = it.createRevision, it.modRevision
			n.Meta = &m
		} else {
			n.Meta = o.Meta
		}
	case kindLevel:
		var l Level
		if l, err = decode(it.value, func(l *Level) error { return l.after(o.Level) }); err == nil {
			l.ModRevision = it.modRevision
			n.Level = l
		} else {
			n.Level = o.Level
		}
	case kindNode:
		err = set(d, k.kind, &n.Nodes, o.Nodes, k.node, it, func(v *Node) error {
			v.Lease, v.ModRevision = it.lease, it.modRevision
			return v.check(k.node)
		})
	case kindCandidate:
		c, derr := decode(it.value, func(*Candidate) error { return nil })
		if derr != nil {
			c, err = Candidate{}, derr // it stands all the same
		}
		c.Key, c.Lease, c.CreateRevision = d.keys.base+rel, it.lease, it.createRevision
		writable(d, k.kind, &n.Candidates)[k.name] = c
		n.Winner = winner(n.Candidates)
	case kindTopic:
		err = setStrict(d, k.kind, &n.Topics, o.Topics, k.name, it, func(v *Topic) error {
			v.CreateRevision, v.ModRevision = it.createRevision, it.modRevision
			return v.check()
		})
		if err != nil {
			err = explainTopic(k.name, it.value, n.Topics[k.name], err)
		}
	case kindAssignment:
		err = set(d, k.kind, &n.Assignments, o.Assignments, k.tp, it, func(v *Assignment) error {
			v.ModRevision = it.modRevision
			return v.check()
		})
	case kindShard:
		err = set(d, k.kind, &n.Shards, o.Shards, k.tp.Partition, it, func(v *Assignment) error {
			v.ModRevision = it.modRevision
			return v.checkShard(k.tp.Partition)
		})
	case kindStatus:
		err = set(d, k.kind, &n.Status, o.Status, k.node, it, func(v *NodeStatus) error { return v.check(k.node) })
		d.repaged[k.node] = true
	case kindStatusPage:
		err = set(d, k.kind, &n.pages, o.pages, pageKey{k.node, k.page}, it, func(v *NodeStatus) error { return v.check(k.node) })
		d.repaged[k.node] = true
	case kindDeleted:
		err = set(d, k.kind, &n.Deleted, o.Deleted, k.name, it, func(v *Tombstone) error {
			v.ModRevision = it.modRevision
			return v.check()
		})
	case kindProducerIDs:
		err = setCounter(&n.ProducerIDs, o.ProducerIDs, it)
	case kindReplicaIDs:
		err = setCounter(&n.ReplicaIDs, o.ReplicaIDs, it)
	case kindNodeIDs:
		err = setCounter(&n.NodeIDs, o.NodeIDs, it)
	case kindOp:
		err = set(d, k.kind, &n.Ops, o.Ops, k.name, it, func(v *Op) error {
			v.CreateRevision, v.ModRevision = it.createRevision, it.modRevision
			return checkOp(v, it.value)
		})
	case kindWish:
		err = setStrict(d, k.kind, &n.Wishes, o.Wishes, k.node, it, func(v *NodeWish) error {
			v.ModRevision = it.modRevision
			return v.check()
		})
	case kindRebalance:
		var r Rebalance
		if r, err = decode(it.value, (*Rebalance).check); err == nil {
			r.ModRevision = it.modRevision
			if err = checkFields[Rebalance](it.value, "paused"); err == nil || n.Rebalance.ModRevision+o.Rebalance.ModRevision == 0 {
				n.Rebalance = r // as in setStrict
			}
		}
		if n.Rebalance.ModRevision == 0 {
			n.Rebalance = o.Rebalance
		}
	case kindBrokerConfig:
		err = setStrict(d, k.kind, &n.Configs, o.Configs, k.node, it, func(v *BrokerConfig) error {
			v.ModRevision = it.modRevision
			return nil
		}, "config")
	case kindGroupConfig:
		err = setStrict(d, k.kind, &n.GroupConfigs, o.GroupConfigs, k.name, it, func(v *GroupConfig) error {
			v.ModRevision = it.modRevision
			return nil
		}, "config")
	case kindUser, kindACL, kindQuota:
		err = d.putAccess(k, it)
	case kindSecurity:
		var s Security
		if s, err = decode(it.value, (*Security).check); err == nil {
			n.Security = &s
		} else if n.Security == nil {
			n.Security = o.Security
		}
	case kindEnforced:
		n.enforced = new(string(it.value) != "false")
	case kindFrozen:
		n.Halt = decodeFreeze(it.value)
	}
	if err != nil {
		writable(d, -1, &n.Broken)[rel] = err.Error()
		if !errors.Is(err, errIncomplete) {
			d.reported(rel, it, err)
		}
	} else if _, was := n.Broken[rel]; was {
		delete(writable(d, -1, &n.Broken), rel)
	}
}

// putItem takes in a key as a node remembers it: also one that etcd has no more,
// or whose last value makes no sense, which the item returned says.
func (d *draft) putItem(rel string, it item) item {
	if it.good != nil {
		good := it
		good.value = it.good
		d.put(rel, good)
	}
	d.put(rel, it)
	_, it.bad = d.next.Broken[rel]
	if it.gone {
		writable(d, -1, &d.next.Broken)[rel] = goneReason
	}
	return it
}

// decodeFreeze takes any value for a freeze: it is the key that counts.
func decodeFreeze(value []byte) *Freeze {
	f, err := decode(value, func(*Freeze) error { return nil })
	if err != nil || f.Reason == "" {
		f.Reason = "the key frozen exists"
	}
	return &f
}

func setCounter(c *Counter, old Counter, it item) error {
	v, err := decode(it.value, (*Counter).check)
	if err != nil {
		*c = old
		return err
	}
	v.ModRevision = it.modRevision
	*c = v
	return nil
}

// delete takes in that a key is gone.
func (d *draft) delete(rel string) {
	k, n := parseKey(rel), d.next
	switch k.kind {
	case kindMeta:
		n.Meta = nil
	case kindLevel:
		n.Level = Level{} // and the cluster is frozen
	case kindNode:
		delete(writable(d, k.kind, &n.Nodes), k.node)
	case kindCandidate:
		delete(writable(d, k.kind, &n.Candidates), k.name)
		n.Winner = winner(n.Candidates)
	case kindTopic:
		delete(writable(d, k.kind, &n.Topics), k.name)
	case kindAssignment:
		delete(writable(d, k.kind, &n.Assignments), k.tp)
	case kindShard:
		delete(writable(d, k.kind, &n.Shards), k.tp.Partition)
	case kindStatus:
		delete(writable(d, k.kind, &n.Status), k.node)
		d.repaged[k.node] = true
	case kindStatusPage:
		delete(writable(d, k.kind, &n.pages), pageKey{k.node, k.page})
		if d.repaged[k.node] = true; k.page == 0 {
			delete(writable(d, kindStatus, &n.Status), k.node)
		}
	case kindDeleted:
		delete(writable(d, k.kind, &n.Deleted), k.name)
	case kindProducerIDs:
		n.ProducerIDs = Counter{}
	case kindReplicaIDs:
		n.ReplicaIDs = Counter{}
	case kindNodeIDs:
		n.NodeIDs = Counter{}
	case kindOp:
		delete(writable(d, k.kind, &n.Ops), k.name)
	case kindWish:
		delete(writable(d, k.kind, &n.Wishes), k.node)
	case kindRebalance:
		n.Rebalance = Rebalance{}
	case kindBrokerConfig:
		delete(writable(d, k.kind, &n.Configs), k.node)
	case kindGroupConfig:
		delete(writable(d, k.kind, &n.GroupConfigs), k.name)
	case kindUser, kindACL, kindQuota:
		d.deleteAccess(k)
	case kindSecurity:
		n.Security = nil
	case kindEnforced:
		n.enforced = nil
	case kindFrozen:
		n.Halt = nil
	}
	if _, was := n.Broken[rel]; was {
		delete(writable(d, -1, &n.Broken), rel)
	}
}

// winner is the candidate with the lowest create revision, whoever it is.
func winner(cs map[string]Candidate) *Candidate {
	var w *Candidate
	for _, c := range cs {
		if w == nil || c.CreateRevision < w.CreateRevision {
			w = &c
		}
	}
	return w
}

// relative cuts the base from a key.
func (k Keys) relative(key []byte) string { return strings.TrimPrefix(string(key), k.base) }
