package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

// Replica is one node's copy of a raft group. Its ID is never reused, and is bound to one
// incarnation (data directory) of the node.
type Replica struct {
	Node        int32  `json:"node"`
	ID          uint64 `json:"id"`
	Incarnation string `json:"incarnation"`
}

// Placement lists the replicas that a raft group should have. The placements of one raft group are
// ordered by (Epoch, Generation).
type Placement struct {
	Replicas []Replica `json:"replicas"`          // preferred leader first
	Initial  []Replica `json:"initial,omitempty"` // those that bootstrap; omitted while it equals replicas
	// Former are the replicas from before the latest change. They are needed until the raft group has
	// completed that change, and are meaningless afterwards.
	Former     []Replica `json:"former,omitempty"`
	Epoch      int64     `json:"epoch"`
	Generation int64     `json:"generation"`
	Fence      int64     `json:"fence"` // the controller's election revision, for information
	// Recovered is set permanently by a recovery from the loss of a majority.
	Recovered *Recovery `json:"recovered,omitempty"`

	ModRevision int64 `json:"-"` // of the key that it was read from
}

// Bootstrap returns the replicas of the raft group's first placement.
func (p Placement) Bootstrap() []Replica {
	if len(p.Initial) > 0 {
		return p.Initial
	}
	return p.Replicas
}

// Has reports whether a replica is among Replicas.
func (p Placement) Has(replica uint64) bool {
	return slices.ContainsFunc(p.Replicas, func(r Replica) bool { return r.ID == replica })
}

// Compare returns -1, 0 or 1 if p is older than, the same as or newer than another placement.
func (p Placement) Compare(epoch, generation int64) int {
	return cmp.Or(cmp.Compare(p.Epoch, epoch), cmp.Compare(p.Generation, generation))
}

// SameAs reports whether two placements have the same epoch, generation, replicas and preferred leader.
func (p Placement) SameAs(other Placement) bool {
	return p.Compare(other.Epoch, other.Generation) == 0 && sameButForOrder(p.Replicas, other.Replicas)
}

func (p Placement) maxID() (id uint64) {
	for _, r := range p.Replicas {
		id = max(id, r.ID)
	}
	return id
}

func (p *Placement) check() error {
	if p.Epoch < 1 || p.Generation < 1 {
		return fmt.Errorf("epoch %d, generation %d", p.Epoch, p.Generation)
	}
	if len(p.Replicas) == 0 {
		return errors.New("no replicas")
	}
	if err := checkReplicas(p.Replicas); err != nil {
		return fmt.Errorf("replicas: %w", err)
	}
	if err := checkReplicas(p.Initial); err != nil {
		return fmt.Errorf("initial: %w", err)
	}
	if err := checkReplicas(p.Former); err != nil {
		return fmt.Errorf("former: %w", err)
	}
	if p.Recovered != nil {
		if err := p.Recovered.check(p.Replicas); err != nil {
			return fmt.Errorf("recovered: %w", err)
		}
	}
	return nil
}

func checkReplicas(rs []Replica) error {
	if len(rs) > MaxReplicas {
		return fmt.Errorf("%d are too many", len(rs))
	}
	nodes, ids := make(map[int32]bool, len(rs)), make(map[uint64]bool, len(rs))
	for _, r := range rs {
		switch {
		case r.Node < 1 || r.ID < 1 || r.Incarnation == "":
			return fmt.Errorf("incomplete replica %+v", r)
		case nodes[r.Node]:
			return fmt.Errorf("node %d twice", r.Node)
		case ids[r.ID]:
			return fmt.Errorf("id %d twice", r.ID)
		}
		nodes[r.Node], ids[r.ID] = true, true
	}
	return nil
}

// Assignment is the value of a partition's key: which raft group holds the partition, and where.
type Assignment struct {
	TopicID string `json:"topic_id"`
	// Placement is for clients and people. In a shard it is a copy, which the controller updates after
	// the shard has changed, with the followers in the partition's own order. Code that moves, opens or
	// removes replicas uses View.RaftGroup.
	Placement
	// Shard and Slot are 0 if the partition has its own raft group.
	Shard int32  `json:"shard,omitempty"`
	Slot  uint32 `json:"slot,omitempty"`
}

// RaftGroupID returns the raft group that holds the partition with this assignment.
func (a Assignment) RaftGroupID(tp TopicPartition) RaftGroupID {
	if a.Shard != 0 {
		return ShardID(a.Shard)
	}
	return SoloID(tp, a.TopicID)
}

// In returns the assignment with a shard's number and a copy of its placement. The partition keeps its
// order of followers while its nodes and preferred leader stay, and regains it if a move is undone.
func (a Assignment) In(shard RaftGroup) Assignment {
	for _, own := range [][]int32{NodesOf(a.Former), NodesOf(a.Replicas)} {
		shard.Replicas, shard.Former = OrderFollowers(shard.Replicas, own), OrderFollowers(shard.Former, own)
	}
	shard.ModRevision = a.ModRevision
	a.Shard, a.Placement = shard.ID.shard, shard.Placement
	return a
}

func (a *Assignment) check() error {
	if a.TopicID == "" {
		return errors.New("no topic_id")
	}
	if a.Shard < 0 || (a.Shard == 0) != (a.Slot == 0) {
		return fmt.Errorf("shard %d, slot %d", a.Shard, a.Slot)
	}
	return a.Placement.check()
}
