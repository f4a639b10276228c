package node

import (
	"strconv"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/replica"
)

// maxBatch is the size of the largest batch that this node's log takes, and that fits a
// message between nodes.
func (c *Config) maxBatch() int32 {
	most := int64(maxMessageBytes)
	if c.RaftStore == RaftStoreWAL {
		most = min(most, c.WAL.FileSize)
	}
	return int32(most - replica.EntryOverhead)
}

// staticConfig is what flags say in terms of Kafka's broker configurations,
// where that is not the default.
func staticConfig(c *Config) map[string]string {
	static := make(map[string]string)
	set := func(name, value string) {
		if d, _ := config.Broker(name); d.Default != value {
			static[name] = value
		}
	}
	set("auto.create.topics.enable", strconv.FormatBool(c.AutoCreateTopics))
	set(config.RaiseTwoReplicas, strconv.FormatBool(c.RaiseTwoReplicas))
	set(config.RemoteSystem, strconv.FormatBool(c.TieredStorage != "" || c.ObjectStore != nil))
	set("log.segment.bytes", strconv.FormatInt(c.SegmentBytes, 10))
	set("message.max.bytes", strconv.Itoa(int(c.MessageMaxBytes)))
	set("num.partitions", strconv.Itoa(int(c.DefaultPartitions)))
	if c.DefaultReplicationFactor > 0 {
		set("default.replication.factor", strconv.Itoa(int(c.DefaultReplicationFactor)))
	}
	set("connections.max.reauth.ms", strconv.FormatInt(c.Security.MaxSession.Milliseconds(), 10))
	set("max.connections", strconv.Itoa(openDescriptors().clients()))
	set("queued.max.request.bytes", strconv.FormatInt(c.KafkaMaxRequestMemory, 10))
	if c.ReplicaSelector == ReadRack {
		set("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	}
	c.Groups.static(set)
	return static
}
