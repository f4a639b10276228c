package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// FormatVersion is the version of the keys and values that this code writes.
const FormatVersion = 1

// Limits on what is believed from outside.
const (
	MaxPartitions = 100000 // of one topic
	MaxReplicas   = 1000   // of one partition
	maxValue      = 3 << 19
)

// States of a node.
const (
	StateReady    = "ready"
	StateDraining = "draining"
	StateFull     = "full" // its disk: it takes no records, and others are preferred for leaderships and new replicas
)

// Meta says which cluster this is.
type Meta struct {
	ClusterID string    `json:"cluster_id"`
	Epoch     int64     `json:"epoch"` // raised when the metadata was restored
	Format    int       `json:"format"`
	Created   time.Time `json:"created"`

	CreateRevision int64 `json:"-"`
	ModRevision    int64 `json:"-"`
}

// Node is a live node, as it describes itself.
type Node struct {
	Node        int32             `json:"node"`
	Incarnation string            `json:"incarnation"`
	Kafka       string            `json:"kafka"` // the addresses that others dial
	HTTP        string            `json:"http"`
	Peer        string            `json:"peer"`
	Listeners   map[string]string `json:"listeners,omitempty"` // named Kafka listeners
	Rack        string            `json:"rack,omitempty"`
	Version     string            `json:"version,omitempty"`
	Level       int               `json:"level,omitempty"` // see Level
	PID         int               `json:"pid,omitempty"`
	Started     time.Time         `json:"started"`
	State       string            `json:"state"`
	Leads       int               `json:"leads"` // partitions it leads
	Replicas    int               `json:"replicas"`
	Load        float64           `json:"load"` // bytes written a second
	// SlowDiskMS is how long a write to its log takes, in milliseconds, while that
	// is so much longer than on other nodes that the node leads nothing; else 0.
	SlowDiskMS int64 `json:"slow_disk_ms,omitempty"`
	// MaxBatch is the size of the largest record batch that the node's log takes; 0 if
	// its version does not tell.
	MaxBatch int32 `json:"max_batch,omitempty"`
	// Room is how many bytes its disk has free above --min-free-disk, rounded to two digits
	// or so; 0: it is not known.
	Room int64 `json:"room,omitempty"`
	// Capacity is that room plus the bytes of its replicas; 0: it is not known.
	Capacity int64 `json:"capacity,omitempty"`
	// Staged is how many bytes its unfinished snapshot transfers have received, rounded likewise.
	Staged int64 `json:"staged,omitempty"`
	// WALGrowth is how much of the room its write-ahead log may still take, rounded likewise.
	WALGrowth int64 `json:"wal_growth,omitempty"`
	// MaxReplicas is how many replicas it may be given; 0: any number.
	MaxReplicas int `json:"max_replicas,omitempty"`
	// OpenListeners serve Kafka clients without TLS. A node without security names only its gateway's.
	OpenListeners []OpenListener `json:"open_listeners,omitempty"`
	// EtcdMember is the name of the member of etcd that runs in the node's process.
	EtcdMember string `json:"etcd_member,omitempty"`
	// IDAssigned says that the node runs without a configured id, under one from etcd.
	IDAssigned bool `json:"id_assigned,omitempty"`
	// Security is zero for a node that is not secured.
	Security NodeSecurity `json:"security,omitzero"`
	// StoreID is the id of the cluster's tiered storage if the node reads its marker. StoreError says
	// why it does not. Both are empty on a node without tiered storage.
	StoreID    string `json:"store_id,omitempty"`
	StoreError string `json:"store_error,omitempty"`
	// Flags are those that should be the same on all nodes, by name. A registration from before 0.5.0 has none.
	Flags map[string]string `json:"flags,omitempty"`

	Lease       int64 `json:"-"`
	ModRevision int64 `json:"-"`
}

// Candidate stands in the election. Whoever wrote the key, its create revision
// counts; Node is 0 when the value makes no sense.
type Candidate struct {
	Node int32  `json:"node"`
	Addr string `json:"addr,omitempty"`

	Key            string `json:"-"` // the whole key
	Lease          int64  `json:"-"`
	CreateRevision int64  `json:"-"`
}

// Topic is what its creator asked for.
type Topic struct {
	ID                string            `json:"topic_id"`
	Partitions        int32             `json:"partitions"`
	ReplicationFactor int16             `json:"replication_factor"`
	Config            map[string]string `json:"config,omitempty"`
	// Replicas are the nodes that its creator has chosen for partitions, the
	// preferred leader first; the others are the winner's to place. They are kept
	// when a partition was placed: the balancer leaves it alone as long as it is
	// where it was wanted.
	Replicas map[int32][]int32 `json:"replicas,omitempty"`
	// Placed says that partitions below it have been placed: one of them without
	// an assignment has lost it, and is never placed anew. The winner raises it in
	// the transaction that places.
	Placed int32 `json:"placed,omitempty"`
	// Provisional says that nobody chose ReplicationFactor, and that the cluster was too small for DefaultReplicas.
	// The controller clears it when the partitions have those, or when somebody chooses. Older programs
	// ignore it, and drop it when they write the key.
	Provisional bool `json:"provisional,omitempty"`
	// Inherited has the defaults that a protected topic has followed: see inherited.go. Older programs
	// ignore it, and drop it when they write the key.
	Inherited Defaults `json:"inherited,omitempty"`
	// TieringEpoch counts how often tiered storage was enabled or disabled.
	TieringEpoch int32 `json:"tiering_epoch,omitempty"`
	// Mirror is zero unless a mirror has created the topic.
	Mirror TopicMirror `json:"mirror,omitzero"`

	CreateRevision int64 `json:"-"`
	ModRevision    int64 `json:"-"`
}

// NodeStatus is what a node knows of the partitions it leads. Topics map to
// partitions.
type NodeStatus struct {
	Node    int32                        `json:"node"`
	Leads   map[string]map[int32]uint64  `json:"leads,omitempty"`   // at which term
	Lagging map[string]map[int32][]int32 `json:"lagging,omitempty"` // nodes whose replicas are not in sync
	// Moving are led partitions whose members are not those of the assignment
	// yet. A partition that is led, is not in here, and whose assignment is not
	// newer than Assignments, is settled.
	Moving map[string][]int32 `json:"moving,omitempty"`
	// Freed are replicas that assignments place on this node, which has removed
	// their data and never opens them again: they are to be replaced.
	Freed []uint64 `json:"freed,omitempty"`
	// RolledBack are assigned or former replicas that are recovering from a rollback of the node's disk.
	RolledBack []uint64 `json:"rolled_back,omitempty"`
	// Stateless are assigned replicas of shards without a leader that have missed the shard's split or merge.
	// Each has the sum of the next offsets in the node's earlier copies of its partitions, plus 2^44 for each recopy.
	Stateless map[uint64]int64 `json:"stateless,omitempty"`
	// Bytes is how large the led partitions are, rounded to two digits or so.
	Bytes map[string]map[int32]int64 `json:"bytes,omitempty"`
	// Growth is how many more bytes retention will let the led partitions take, at least 1. See GrowthOf.
	Growth map[string]map[int32]int64 `json:"growth,omitempty"`
	// Paused are new replicas on this node whose transfers have been waiting for room for a while.
	Paused []uint64 `json:"paused,omitempty"`
	// Shards are those that it leads. The other fields tell of their partitions as of any.
	Shards map[int32]ShardStatus `json:"shards,omitempty"`
	// Assignments is the revision of the view that all this is about.
	Assignments int64 `json:"assignments,omitempty"`
	// Paged says that the status is too large for one value, and only in status-pages/.
	Paged bool `json:"paged,omitempty"`
}

// GrowthOf returns a partition's expected growth from its entries in NodeStatus.Bytes and NodeStatus.Growth. The
// usual growth is left out of a status.
func GrowthOf(bytes, reported int64) int64 {
	if reported > 0 {
		return reported
	}
	return diskspace.AssumedGrowth(bytes)
}

// Tombstone says that a topic was deleted: only this lets a node remove data.
type Tombstone struct {
	Topic   string    `json:"topic"`
	Deleted time.Time `json:"deleted"`
	Tiered  bool      `json:"tiered,omitempty"` // tiered storage may hold objects of the topic
	// PromotedBy is the Mirror.ID that had promoted the topic, and that must not copy it again.
	PromotedBy string `json:"promoted_by,omitempty"`

	ModRevision int64 `json:"-"`
}

// Freeze stops every change of the cluster while its key exists: a node has
// seen that etcd does not hold what it held, or a restore is under way.
type Freeze struct {
	Reason string    `json:"reason"`
	By     string    `json:"by"`
	Since  time.Time `json:"since"`
}

func (f *Freeze) String() string { return fmt.Sprintf("%s (said by %s)", f.Reason, f.By) }

// Counter hands out numbers: Next and all above were never given out.
type Counter struct {
	Next int64 `json:"next"`

	ModRevision int64 `json:"-"` // 0: the key does not exist
}

// Encode gives a value as it is stored.
func Encode(v any) ([]byte, error) { return json.Marshal(v) }

// decode reads a value and checks that it makes sense.
func decode[T any](data []byte, check func(*T) error) (v T, err error) {
	if len(data) > maxValue {
		return v, fmt.Errorf("%d bytes are too many", len(data))
	}
	if json.Unmarshal(data, &v) != nil { // a person may have written it
		v = *new(T)
		if err := textio.Unmarshal(data, &v); err != nil {
			return v, err
		}
	}
	return v, check(&v)
}

func (m *Meta) check() error {
	switch {
	case m.ClusterID == "":
		return errors.New("no cluster_id")
	case m.Epoch < 1:
		return fmt.Errorf("epoch %d", m.Epoch)
	case m.Format > FormatVersion:
		return fmt.Errorf("format %d is newer than this program understands (%d)", m.Format, FormatVersion)
	}
	return nil
}

func (n *Node) check(id int32) error {
	switch {
	case n.Node != id:
		return fmt.Errorf("node %d in the key of node %d", n.Node, id)
	case n.Incarnation == "":
		return errors.New("no incarnation")
	}
	return nil
}

func (s *NodeStatus) check(id int32) error {
	if s.Node != id {
		return fmt.Errorf("node %d in the key of node %d", s.Node, id)
	}
	return nil
}

func (t *Topic) check() error {
	switch {
	case t.ID == "":
		return errors.New("no topic_id")
	case t.Partitions < 1 || t.Partitions > MaxPartitions:
		return fmt.Errorf("%d partitions", t.Partitions)
	case t.ReplicationFactor < 1 || t.ReplicationFactor > MaxReplicas:
		return fmt.Errorf("replication factor %d", t.ReplicationFactor)
	}
	for p, nodes := range t.Replicas {
		if p < 0 || p >= t.Partitions {
			return fmt.Errorf("replicas of partition %d of %d", p, t.Partitions)
		}
		if err := checkNodes(nodes); err != nil {
			return fmt.Errorf("replicas of partition %d: %w", p, err)
		}
	}
	return nil
}

// checkNodes allows distinct nodes, at least one.
func checkNodes(nodes []int32) error {
	if len(nodes) == 0 || len(nodes) > MaxReplicas {
		return fmt.Errorf("%d nodes", len(nodes))
	}
	for i, n := range nodes {
		if n < 1 || slices.Contains(nodes[:i], n) {
			return fmt.Errorf("%v: the nodes must be distinct", nodes)
		}
	}
	return nil
}

// BrokerConfig is what was set for a node, or for all of them, while they run.
type BrokerConfig struct {
	Config map[string]string `json:"config"`

	ModRevision int64 `json:"-"`
}

func (t *Tombstone) check() error {
	if t.Topic == "" || t.Deleted.IsZero() {
		return errors.New("no topic or time")
	}
	return nil
}

func (c *Counter) check() error {
	if c.Next < 1 {
		return fmt.Errorf("next is %d", c.Next)
	}
	return nil
}
