package cluster

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// RaftGroupID identifies a raft group: a shard, which holds any number of partitions, or the own
// raft group of one partition. IDs are comparable, and the zero value names no raft group.
type RaftGroupID struct {
	shard int32
	// Without a shard: the partition, and which life of its topic it belongs to.
	tp      TopicPartition
	topicID string
}

// ShardID returns the id of a shard. Shards are numbered from 1.
func ShardID(shard int32) RaftGroupID { return RaftGroupID{shard: shard} }

// SoloID returns the id of a partition's own raft group.
func SoloID(tp TopicPartition, topicID string) RaftGroupID {
	return RaftGroupID{tp: tp, topicID: topicID}
}

// IsShard reports whether the raft group is a shard.
func (id RaftGroupID) IsShard() bool { return id.shard != 0 }

// Shard returns the shard's number, or 0.
func (id RaftGroupID) Shard() int32 { return id.shard }

// Topic returns the topic that owns the raft group, or "" for a shard.
func (id RaftGroupID) Topic() string { return id.tp.Topic }

// String returns "shard 7" or "orders/3".
func (id RaftGroupID) String() string {
	if id.IsShard() {
		return fmt.Sprint("shard ", id.shard)
	}
	return id.tp.String()
}

// LogAttrs returns the slog arguments that name the raft group, together with more.
func (id RaftGroupID) LogAttrs(more ...any) []any {
	if id.IsShard() {
		return append([]any{"shard", id.shard}, more...)
	}
	return append(append([]any{"topic", id.tp.Topic, "partition", id.tp.Partition}, more...), "topic_id", id.topicID)
}

// Files, peer messages and tombstones have a partition's fields for any raft group. They encode
// shard 7 as partition 7 of the topic "#shard" with the id "shard-7", which no topic can have.
const (
	encodedShardTopic = "#shard"
	encodedShardID    = "shard-"
)

// RaftGroupRef is a RaftGroupID as peer messages encode it, without the topic's name.
type RaftGroupRef struct {
	// TombstoneID is the key in View.Deleted that deletes the raft group.
	TombstoneID string `json:"topic_id"`
	Number      int32  `json:"partition"`
}

// Encode returns the fields by which files name the raft group.
func (id RaftGroupID) Encode() (topic, topicID string, partition int32) {
	if id.IsShard() {
		return encodedShardTopic, encodedShardID + strconv.Itoa(int(id.shard)), id.shard
	}
	return id.tp.Topic, id.topicID, id.tp.Partition
}

// DecodeRaftGroupID reverses Encode.
func DecodeRaftGroupID(topic, topicID string, partition int32) RaftGroupID {
	if topic == encodedShardTopic {
		return ShardID(partition)
	}
	return SoloID(TopicPartition{topic, partition}, topicID)
}

// Ref returns the id as peer messages encode it.
func (id RaftGroupID) Ref() RaftGroupRef {
	_, tombstoneID, number := id.Encode()
	return RaftGroupRef{tombstoneID, number}
}

// Subject returns what the tombstone with this id has deleted: "topic orders" or "shard 7".
func (t Tombstone) Subject(id string) string {
	if t.Topic == encodedShardTopic {
		return "shard " + strings.TrimPrefix(id, encodedShardID)
	}
	return "topic " + t.Topic
}

// RaftGroup is a raft group as etcd describes it: the value of a shard's key, or of the assignment
// of a partition that is in no shard.
type RaftGroup struct {
	ID RaftGroupID `json:"-"`
	Placement
	// NextSlot is above every slot that a shard has given to a partition.
	NextSlot uint32 `json:"next_slot,omitempty"`
	// Split is set on a new shard until the assignments of its partitions name it.
	Split *Split `json:"split,omitempty"`
}

// MarshalJSON writes the format that the keys of partitions and shards share. Decoders take the id
// from the key.
func (g RaftGroup) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Assignment
		NextSlot uint32 `json:"next_slot,omitempty"`
		Split    *Split `json:"split,omitempty"`
	}{Assignment{TopicID: g.ID.Ref().TombstoneID, Placement: g.Placement}, g.NextSlot, g.Split})
}
