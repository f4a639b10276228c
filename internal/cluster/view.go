package cluster

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// Where a view came from.
const (
	SourceNone = ""     // nothing is known yet
	SourceDisk = "disk" // this node's copy, etcd was not reached since the start
	SourceEtcd = "etcd"
)

// View is the cluster at one revision. It is immutable: nobody changes it or
// anything it holds. Maps may be nil.
type View struct {
	Source        string
	EtcdClusterID uint64
	Revision      int64  // of the newest change it contains
	Served        int64  // revision of the newest change that alters what a node tells clients
	Loaded        int64  // revision at which all was read from etcd; changes have followed without a gap
	Frozen        string // why changes are refused; empty when they are not

	Meta         *Meta // nil before the cluster was made
	Level        Level
	Nodes        map[int32]Node
	Candidates   map[string]Candidate // by lease in hex
	Winner       *Candidate
	Topics       TopicMap
	Assignments  AssignmentMap
	Shards       map[int32]RaftGroup
	Status       map[int32]NodeStatus
	Deleted      map[string]Tombstone // by topic id
	ProducerIDs  Counter
	ReplicaIDs   Counter
	NodeIDs      Counter
	Ops          map[string]Op      // by id
	Wishes       map[int32]NodeWish // by node
	Rebalance    Rebalance
	Configs      map[int32]BrokerConfig // by node; 0: of all nodes
	GroupConfigs map[string]GroupConfig // by group
	Halt         *Freeze                // the key frozen; nil when there is none

	TieredStorage TieredStorage
	StoreSigns    StoreSigns
	StoreClaim    string            // the value of KeyStoreClaim
	Mirrors       map[string]Mirror // by name

	// Broken maps keys (below the base) whose value makes no sense to the
	// reason. The view holds their last good value, or none.
	Broken map[string]string

	pages map[pageKey]NodeStatus // that Status is made of (status.go)

	// Security is nil until the cluster is secured.
	Security         *Security
	enforced         *bool // the key Keys.Enforced; nil if it is absent
	securityRestored *SecurityRestored
	// What Policy is made of.
	users   map[string]auth.User
	acls    map[string]auth.ACL // by id
	quotas  map[auth.Entity]auth.Limits
	logouts map[string]auth.Logout // by the token's id
	policy  *lazyPolicy

	versions versions // see Differs
}

// Retired returns the nodes that were decommissioned, hold nothing and have been stopped.
func (v *View) Retired() map[int32]bool {
	retired := make(map[int32]bool)
	for id, wish := range v.Wishes {
		if _, registered := v.Nodes[id]; !registered && wish.State == WishDecommissioned {
			retired[id] = true
		}
	}
	if len(retired) > 0 {
		for id := range v.Holders() {
			delete(retired, id)
		}
	}
	return retired
}

// counters are the numbers that never go back, by their keys.
func (v *View) counters() map[string]Counter {
	return map[string]Counter{"producer-ids": v.ProducerIDs, "replica-ids": v.ReplicaIDs, "node-ids": v.NodeIDs}
}

// TopicNames returns the names of all topics, sorted.
func (v *View) TopicNames() []string { return slices.Sorted(v.Topics.ChangedSince(TopicMap{})) }

// NodeIDList returns the ids of the registered nodes, sorted.
func (v *View) NodeIDList() []int32 { return slices.Sorted(maps.Keys(v.Nodes)) }

// IsBroken says whether a partition's assignment, or its topic, is unreadable.
func (v *View) IsBroken(tp TopicPartition) bool {
	if len(v.Broken) == 0 {
		return false
	}
	_, a := v.Broken[tp.key()]
	_, t := v.Broken["topics/"+tp.Topic]
	return a || t
}

// hasLost says whether a topic is missing that was not deleted: its first partition has an
// assignment. A node that never saw the topic's key has nothing else to tell it by.
func (v *View) hasLost(topic string) bool {
	if _, known := v.Topics.Lookup(topic); known {
		return false
	}
	a, placed := v.Assignments.Lookup(TopicPartition{Topic: topic})
	_, deleted := v.Deleted[a.TopicID]
	return placed && !deleted
}
