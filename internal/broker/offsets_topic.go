package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// maxGroupBytes bounds a record of a group, whatever clients may produce: it
// grows with the group's members and what they subscribe to.
const maxGroupBytes = 10 << 20

// CreateOffsetsTopic makes the topic with three replicas, or as many as there are nodes.
func (b *Broker) CreateOffsetsTopic(ctx context.Context) error {
	v := b.Store.View()
	brokers := b.configs(v)
	partitions := offsetsPartitions(brokers)
	rf, set := OffsetsReplicas(brokers)
	if !set {
		// Nodes that are away for the moment count, as for other topics. When there
		// are more, the winner adds replicas.
		rf = min(rf, b.known(v))
	}
	if live, _ := b.registered(ctx, rf); !b.enoughFor(rf, live) {
		return fmt.Errorf("%s can't be created yet: it has %d replicas, and %d nodes are there", coordinator.OffsetsTopic, rf, live)
	}
	_, err := b.Store.CreateTopic(ctx, coordinator.OffsetsTopic, partitions, int16(rf), map[string]string{
		"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": "104857600",
		"max.message.bytes": strconv.Itoa(maxGroupBytes),
	})
	if errors.Is(err, cluster.ErrTopicExists) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s can't be created: %w", coordinator.OffsetsTopic, err)
	}
	b.Logger.Info("created the consumer offsets topic", "topic", coordinator.OffsetsTopic, "partitions", partitions, "replicas", rf)
	return nil
}

// SystemTopics tells the winner how many replicas the system's topics shall have.
func (b *Broker) SystemTopics(v *cluster.View) map[string]int {
	rf, _ := OffsetsReplicas(b.configs(v))
	return map[string]int{coordinator.OffsetsTopic: rf}
}

// offsetsPartitions is how many partitions __consumer_offsets gets when it is made.
func offsetsPartitions(b config.Brokers) int32 {
	e, _ := b.Broker("offsets.topic.num.partitions")
	return int32(config.Number(e.Value))
}

// OffsetsReplicas is how many replicas __consumer_offsets shall have; set is false
// if nobody has said so, and fewer nodes make do with fewer.
func OffsetsReplicas(b config.Brokers) (n int, set bool) {
	e, _ := b.Broker("offsets.topic.replication.factor")
	return int(config.Number(e.Value)), e.Source != config.Default
}
