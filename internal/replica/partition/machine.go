package partition

import "github.com/raftsman/raftsman/pkg/replication"

// A Machine is one replica of a raft group: a *Solo or a *Shard. It is safe for concurrent use.
type Machine interface {
	// Group returns the raft group.
	Group() *replication.Group
	// Reached returns the newest assignment that the raft group's membership has matched.
	Reached() (epoch, generation int64)
	// Partitions returns the partitions, ordered by slot. The caller must not change the slice.
	Partitions() []*Partition
	// Size returns how many bytes the partitions' segments hold.
	Size() int64
	// Transfer describes the snapshot transfer that the replica is receiving. It does not block.
	Transfer() Transfer
	// CanSplit reports whether partitions can leave for another raft group. If so, this raft
	// group's leader may no longer be theirs.
	CanSplit() bool
	// WantSealed sets the splits for the leader to seal.
	WantSealed([]Split)
	// Seals returns the seals of which this replica still has partitions.
	Seals() []Seal
	// HandOff adds sealed partitions to a new shard. slots maps their slots here to those there. If it
	// returns ErrNotSealed, ErrNoSnapshot or ErrStaging, it has added none.
	HandOff(f *Founding, slots map[uint32]uint32) error
	// Close leaves the raft group, waits for the replica's goroutines and closes the partitions.
	// Pending appends fail with ErrNotLeader. Further calls do nothing.
	Close() error
}

// A stateMachine is a Machine as raft and the leader's proposer use it. Entries are given as
// their raft Extensions.
type stateMachine interface {
	Machine
	replication.StateMachine
	replication.Membership
	replication.Stager
	// epochStart returns the first entry of a leader's term.
	epochStart() []byte
	// began is called on the leader once the epochStart entry is applied.
	began()
	// changes returns the entries that are due to add and seal partitions.
	changes() [][]byte
	// encode returns the entry that carries the items. A Solo takes one item only.
	encode(items []item) []byte
}
