package replica

import (
	"errors"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

// groupKind is everything in a replica's life that differs between a shard and a partition's own
// raft group. settings are those of the raft group's topic. A shard ignores them: followShards gives
// each of its partitions its own.
type groupKind interface {
	open(cfg partition.Config, settings partition.Settings) (partition.Machine, error)
	// register makes an opened replica and its partitions available.
	register(o *Replica)
	setSettings(o *Replica, settings partition.Settings)
	// settle applies a closed replica's whole raft log, in preparation for its new id.
	settle(cfg partition.Config, settings partition.Settings, into uint64) error
	// keep turns the chosen partitions of a closed replica into earlier copies.
	keep(cfg partition.Config, replay partition.Replay, chosen func(partition.Identity) bool) error
	// partitionDir returns a partition's directory within a replica's, if the raft group holds it.
	partitionDir(replicaDir string, id peers.PartitionID) (string, bool)
}

func (r *Manager) kindOf(id cluster.RaftGroupID) groupKind {
	if id.IsShard() {
		return shardKind{r, id}
	}
	topic, topicID, index := id.Encode()
	return soloKind{r, topic, peers.PartitionID{TopicID: topicID, Index: index}}
}

type soloKind struct {
	r     *Manager
	topic string
	id    peers.PartitionID
}

func (k soloKind) config(cfg partition.Config, settings partition.Settings) partition.Config {
	cfg.Topic, cfg.TopicID, cfg.Index, cfg.Settings = k.topic, k.id.TopicID, k.id.Index, settings
	k.r.connect(k.id, &cfg)
	return cfg
}

func (k soloKind) open(cfg partition.Config, settings partition.Settings) (partition.Machine, error) {
	solo, err := partition.OpenSolo(k.config(cfg, settings))
	if bad, ok := errors.AsType[*partition.CorruptError](err); ok {
		k.r.corrupt(k.id, cfg.Replica, bad.Segment.Base, bad.Damage, bad)
	}
	return solo, err
}

func (k soloKind) register(o *Replica) {
	k.r.shareSettings(o.Partitions()[0])
	k.r.add(o, o.Partitions())
}

func (k soloKind) setSettings(o *Replica, s partition.Settings) {
	if p := o.Partitions()[0]; !k.r.shareSettings(p) {
		p.SetSettings(s)
	}
}

func (k soloKind) settle(cfg partition.Config, settings partition.Settings, into uint64) error {
	return partition.SettleSolo(k.config(cfg, settings), into)
}

func (k soloKind) keep(cfg partition.Config, replay partition.Replay, chosen func(partition.Identity) bool) error {
	if !chosen(partition.Identity{Topic: k.topic, TopicID: k.id.TopicID, Index: k.id.Index}) {
		return nil
	}
	cfg.Topic, cfg.TopicID, cfg.Index, cfg.Settings = k.topic, k.id.TopicID, k.id.Index, k.r.Settings(k.r.view(), k.topic)
	return partition.KeepFromSolo(cfg, replay)
}

func (k soloKind) partitionDir(replicaDir string, id peers.PartitionID) (string, bool) {
	return replicaDir, id == k.id
}

type shardKind struct {
	r  *Manager
	id cluster.RaftGroupID
}

func (k shardKind) config(cfg partition.Config) partition.ShardConfig {
	cfg.Index = k.id.Shard()
	cfg.OnStatus = func(s replication.Status) { k.r.onShardStatus(k.id, cfg.Replica, s) }
	return partition.ShardConfig{
		Config: cfg, Earlier: k.r.earlier,
		Configure: k.configure,
		Deleted: func(topicID string) bool {
			return k.r.topicDeleted(k.r.view(), cfg.Replica, topicID)
		},
		Released: func(p partition.Identity) bool { return k.r.superseded(successors{v: k.r.view()}, k.id.Shard(), p) },
		OnCorrupt: func(p partition.Identity, bad *partition.CorruptError) {
			k.r.corrupt(idOf(p), cfg.Replica, bad.Segment.Base, bad.Damage, bad)
		},
	}
}

// configure connects a partition, and keeps the shard from announcing one that is assigned to a later
// shard. A shard that was recovered from a replica without the seal still has that partition, and its
// term is higher than that of the real leader.
func (k shardKind) configure(p partition.Identity, cfg *partition.Config) {
	k.r.connect(idOf(p), cfg)
	announce := cfg.OnStatus
	cfg.OnStatus = func(s replication.Status) {
		s.Leading = s.Leading && !released(k.r.view(), k.id.Shard(), p)
		announce(s)
	}
}

func (k shardKind) open(cfg partition.Config, _ partition.Settings) (partition.Machine, error) {
	return partition.OpenShard(k.config(cfg))
}

// register leaves the partitions to followShards, because they have no settings yet.
func (k shardKind) register(o *Replica) {
	k.r.following.Lock() // followShards must not take the shard for indexed before it is added
	k.r.mu.Lock()
	k.r.shards = append(k.r.shards, &shardReplica{Replica: o, shard: o.Machine.(*partition.Shard)})
	k.r.mu.Unlock()
	k.r.add(o, nil)
	k.r.following.Unlock()
	k.r.followShards()
}

func (shardKind) setSettings(*Replica, partition.Settings) {}

func (k shardKind) settle(cfg partition.Config, _ partition.Settings, into uint64) error {
	return partition.SettleShard(k.config(cfg), into)
}

func (k shardKind) keep(cfg partition.Config, replay partition.Replay, chosen func(partition.Identity) bool) error {
	return partition.KeepFromShard(k.config(cfg), replay, chosen)
}

func (k shardKind) partitionDir(replicaDir string, id peers.PartitionID) (string, bool) {
	v := k.r.view()
	topic, _, _ := v.TopicByID(id.TopicID)
	tp := cluster.TopicPartition{Topic: topic, Partition: id.Index}
	a := v.Assignments.Get(tp)
	if into, slot := v.SplitInto(tp); into == k.id.Shard() {
		a.Shard, a.Slot = into, slot
	}
	return partition.SlotDir(replicaDir, a.Slot), a.TopicID == id.TopicID && a.Shard == k.id.Shard()
}
