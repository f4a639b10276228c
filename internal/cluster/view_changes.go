package cluster

import (
	"reflect"
	"strings"
)

// Aspects is a set of parts of a view. A consumer of views skips its work if the parts that it
// depends on have not changed.
type Aspects uint8

const (
	// Layout is all that has no other aspect: which topics, raft groups and nodes exist, their
	// placements, the cluster's configuration, invalid keys, and the view's source.
	Layout Aspects = 1 << iota
	// Reports are the nodes' statuses, and the load figures in their registrations.
	Reports
	// TopicSettings are the values in Topic.Config on which the controller does not act.
	TopicSettings
	// Clients are users, ACLs, quotas, the configurations of groups, and the producer id counter.
	Clients

	aspectCount         = iota
	allAspects  Aspects = 1<<aspectCount - 1
)

// versions has a token for each aspect, which views share until that aspect changes. A view that no
// Store has built has none.
type versions [aspectCount]*byte

func (vs *versions) renew(changed Aspects) {
	for i := range vs {
		if changed&(1<<i) != 0 {
			vs[i] = new(byte)
		}
	}
}

// Differs reports, in constant time, whether any of the aspects may differ from another view, which
// may be nil.
func (v *View) Differs(other *View, in Aspects) bool {
	if other == nil || other == v {
		return other == nil
	}
	if in&Layout != 0 && v.Frozen != other.Frozen {
		return true
	}
	for i, version := range v.versions {
		if in&(1<<i) != 0 && (version == nil || version != other.versions[i]) {
			return true
		}
	}
	return false
}

// noteChange renews the versions of what the put or deletion of a key has changed.
func (d *draft) noteChange(k parsedKey) {
	if d.changed != allAspects {
		d.note(d.aspectsOf(k))
	}
}

func (d *draft) note(changed Aspects) {
	d.next.versions.renew(changed &^ d.changed)
	d.changed |= changed
}

func (d *draft) aspectsOf(k parsedKey) Aspects {
	switch k.kind {
	case kindUser, "acls/", kindQuota, kindLogout, groupConfigs, "producer-ids":
		return Clients
	case "status/", "status-pages/":
		return Reports
	case kindNode:
		if reflect.DeepEqual(d.old.Nodes[k.id].withoutLoad(), d.next.Nodes[k.id].withoutLoad()) {
			return Reports
		}
		return Reports | Layout
	case kindTopic:
		if onlySettingsDiffer(d.old.Topics.Get(k.name), d.next.Topics.Get(k.name)) {
			return TopicSettings
		}
		return TopicSettings | Layout
	}
	return Layout
}

func (n Node) withoutLoad() Node {
	n.Leads, n.Replicas, n.Load, n.Room, n.ModRevision = 0, 0, 0, 0, 0
	n.Capacity, n.Staged = 0, 0
	n.WALGrowth = 0
	return n
}

func onlySettingsDiffer(old, next Topic) bool {
	if old.Unshared() != next.Unshared() || withoutUnits(next.Config) != nil { // the controller converts units
		return false
	}
	if old.remembersDefaults() != next.remembersDefaults() {
		return false
	}
	old.Config, old.ModRevision = next.Config, next.ModRevision
	return reflect.DeepEqual(old, next)
}

// Unshared reports whether each of the topic's partitions is to have a raft group of its own.
func (t Topic) Unshared() bool {
	return strings.EqualFold(strings.TrimSpace(t.Config["raftsman.shared"]), "false")
}
