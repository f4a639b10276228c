package cluster

import "maps"

// A Stamp orders changes of the metadata, also across a restore that lowers etcd's revisions.
type Stamp struct {
	Epoch    int64 `json:"epoch"`
	Revision int64 `json:"revision"`
}

// Before reports whether s is older than other.
func (s Stamp) Before(other Stamp) bool {
	return s.Epoch < other.Epoch || s.Epoch == other.Epoch && s.Revision < other.Revision
}

// Stamp returns how far the view has followed etcd.
func (v *View) Stamp() Stamp {
	if v.Meta == nil {
		return Stamp{}
	}
	return Stamp{v.Meta.Epoch, v.Revision}
}

// ServedStamp returns the newest change without which a node would give clients wrong answers.
func (v *View) ServedStamp() Stamp { return Stamp{v.Stamp().Epoch, v.Served} }

func (d *draft) noteServed(k parsedKey, revision int64) {
	switch k.kind {
	case kindTopic, kindAssignment, kindShard, kindBrokerConfig, groupConfigs, kindUser, "acls/", kindQuota:
		d.next.Served = max(d.next.Served, revision)
	}
}

// LastConfigChange returns when the configuration of an existing topic or of the brokers last changed,
// given the result for an earlier view, which may be nil. After a gap, any write of such a key counts.
func (v *View) LastConfigChange(earlier *View, last Stamp) Stamp {
	gap := earlier == nil || earlier.Loaded != v.Loaded || last.Epoch != v.Stamp().Epoch
	if gap {
		earlier, last = new(View), Stamp{Epoch: v.Stamp().Epoch}
	}
	for name := range v.Topics.ChangedSince(earlier.Topics) {
		if was, is := earlier.Topics.Get(name), v.Topics.Get(name); gap || is.ModRevision > is.CreateRevision && (was.ID != is.ID || !maps.Equal(was.Config, is.Config)) {
			last.Revision = max(last.Revision, is.ModRevision)
		}
	}
	for _, c := range v.Configs {
		last.Revision = max(last.Revision, c.ModRevision)
	}
	if len(v.Configs) < len(earlier.Configs) {
		last.Revision = v.Revision
	}
	return last
}
