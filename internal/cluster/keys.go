package cluster

import (
	"fmt"
	"strings"
)

// DefaultPrefix is where clusters live in etcd.
const DefaultPrefix = "/raftsman"

// Keys names the keys of one cluster.
type Keys struct{ base string } // ends in a slash

// NewKeys returns the keys of a cluster below a prefix; "" is DefaultPrefix.
func NewKeys(prefix, cluster string) (Keys, error) {
	if prefix == "" {
		prefix = DefaultPrefix
	}
	if cluster == "" || len(cluster) > 249 || strings.Trim(cluster, legalNameBytes) != "" || cluster == "." || cluster == ".." {
		return Keys{}, fmt.Errorf("invalid cluster name %q: use letters, digits, '.', '_' and '-'", cluster)
	}
	return Keys{strings.TrimSuffix(prefix, "/") + "/" + cluster + "/"}, nil
}

// Base is what all keys of the cluster begin with.
func (k Keys) Base() string { return k.base }

// Meta is the key of Meta.
func (k Keys) Meta() string { return k.base + "meta" }

// Level is the key of the cluster's level.
func (k Keys) Level() string { return k.base + "level" }

// Node is the key of a live node.
func (k Keys) Node(id int32) string { return fmt.Sprintf("%snodes/%d", k.base, id) }

// Election is the election's name; candidates are below it.
func (k Keys) Election() string { return k.base + "leader" }

// Topic is the key of a topic.
func (k Keys) Topic(name string) string { return k.base + "topics/" + name }

// Assignment is the key of a partition's assignment.
func (k Keys) Assignment(tp TopicPartition) string {
	return fmt.Sprintf("%sassignments/%s/%d", k.base, tp.Topic, tp.Partition)
}

// Assignments is the prefix of all keys of Assignment.
func (k Keys) Assignments() string { return k.base + "assignments/" }

// RaftGroup is the key that has a raft group's placement.
func (k Keys) RaftGroup(id RaftGroupID) string {
	if id.IsShard() {
		return fmt.Sprintf("%sshards/%d", k.base, id.shard)
	}
	return k.Assignment(id.tp)
}

// Status is the key of a node's status.
func (k Keys) Status(id int32) string { return fmt.Sprintf("%sstatus/%d", k.base, id) }

// StatusPages is what the keys of the pages of a node's status begin with.
func (k Keys) StatusPages(id int32) string { return fmt.Sprintf("%sstatus-pages/%d/", k.base, id) }

// StatusPage is the key of one of them.
func (k Keys) StatusPage(id, page int32) string {
	return fmt.Sprintf("%sstatus-pages/%d/%d", k.base, id, page)
}

// Disk is the key of a node's DiskMarks.
func (k Keys) Disk(id int32) string { return fmt.Sprintf("%sdisks/%d", k.base, id) }

// Deleted is the key of a tombstone.
func (k Keys) Deleted(topicID string) string { return k.base + "deleted/" + topicID }

// ProducerIDs is the key of the producer ids' counter.
func (k Keys) ProducerIDs() string { return k.base + "producer-ids" }

// ReplicaIDs is the key of the replica ids' counter.
func (k Keys) ReplicaIDs() string { return k.base + "replica-ids" }

// NodeIDs is the key of the node ids' counter.
func (k Keys) NodeIDs() string { return k.base + "node-ids" }

// Op is the key of an operation.
func (k Keys) Op(id string) string { return k.base + "ops/" + id }

// Wish is the key of what is wanted of a node.
func (k Keys) Wish(id int32) string { return fmt.Sprintf("%sconfig/nodes/%d", k.base, id) }

// Rebalance is the key of the balancer's switch.
func (k Keys) Rebalance() string { return k.base + "config/rebalance" }

// BrokerConfig is the key of a node's dynamic configuration; of all nodes' for
// node 0.
func (k Keys) BrokerConfig(node int32) string {
	if node == 0 {
		return k.base + "config/brokers/default"
	}
	return fmt.Sprintf("%sconfig/brokers/%d", k.base, node)
}

// Frozen is the key that stops every change while it exists.
func (k Keys) Frozen() string { return k.base + "frozen" }

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

func (tp TopicPartition) String() string { return fmt.Sprintf("%s/%d", tp.Topic, tp.Partition) }

// key returns the key of the partition's assignment, below the cluster's prefix.
func (tp TopicPartition) key() string { return Keys{}.Assignment(tp) }

const legalNameBytes = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

// ValidateTopicName allows what Kafka allows; the error is an ErrInvalidTopic.
func ValidateTopicName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%w: it is empty", ErrInvalidTopic)
	case len(name) > 249:
		return fmt.Errorf("%w: %d characters, at most 249 are allowed", ErrInvalidTopic, len(name))
	case name == "." || name == "..":
		return fmt.Errorf("%w: %q", ErrInvalidTopic, name)
	}
	for i := range len(name) {
		if strings.IndexByte(legalNameBytes, name[i]) < 0 {
			return fmt.Errorf("%w: %q: letters, digits, '.', '_' and '-' are allowed", ErrInvalidTopic, name)
		}
	}
	return nil
}

// collisionKey is equal for names that would be one metric's name in Kafka.
func collisionKey(name string) string { return strings.ReplaceAll(name, ".", "_") }
