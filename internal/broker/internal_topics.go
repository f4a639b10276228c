package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/transactions"
	"github.com/raftsman/raftsman/internal/model/config"
)

// maxStateBytes bounds a record of a group or a transaction, whatever clients may produce: it
// grows with the members and the partitions.
const maxStateBytes = 10 << 20

// internalTopics have the prefix of the broker configurations that shape each.
var internalTopics = map[string]string{
	coordinator.OffsetsTopic: "offsets.topic",
	transactions.StateTopic:  "transaction.state.log",
	config.SchemasTopic:      "offsets.topic", // only its replication factor
}

// CreateInternalTopic makes a coordinator's or the schema registry's topic with three replicas, or as many as there are nodes.
func (b *Broker) CreateInternalTopic(ctx context.Context, name string) error {
	v := b.Store.View()
	brokers := b.configs(v)
	e, _ := brokers.Broker(internalTopics[name] + ".num.partitions")
	partitions := int32(config.Number(e.Value))
	rf, set := InternalReplicas(brokers, name)
	if !set {
		// Nodes that are away for the moment count, as for other topics. When there
		// are more, the controller adds replicas.
		rf = min(rf, b.known(v))
	}
	if live, _ := b.registered(ctx, rf); !b.enoughFor(rf, live) {
		return fmt.Errorf("%s can't be created yet: it has %d replicas, and %d nodes are there", name, rf, live)
	}
	settings := map[string]string{
		"cleanup.policy": "compact", "compression.type": "producer", "segment.bytes": "104857600",
		"max.message.bytes": strconv.Itoa(maxStateBytes),
	}
	if name == config.SchemasTopic { // compaction removes a deleted schema's text within a day
		partitions, settings["segment.bytes"], settings["max.compaction.lag.ms"] = 1, "16777216", "86400000"
		config.KeepRegistry(settings)[config.DeletionProtection] = "true"
	}
	_, err := b.Store.CreateTopic(ctx, name, partitions, int16(rf), settings)
	if errors.Is(err, cluster.ErrTopicExists) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s can't be created: %w", name, err)
	}
	b.Logger.Info("created an internal topic", "topic", name, "partitions", partitions, "replicas", rf)
	return nil
}

// SystemTopics tells the controller how many replicas the internal topics shall have.
func (b *Broker) SystemTopics(v *cluster.View) map[string]int {
	brokers, replicas := b.configs(v), make(map[string]int)
	for name := range internalTopics {
		if name != config.SchemasTopic || config.IsRegistry(name, v.Topics.Get(name).Config) {
			replicas[name], _ = InternalReplicas(brokers, name)
		}
	}
	return replicas
}

// InternalReplicas is how many replicas an internal topic shall have; set is false
// if nobody has said so, and fewer nodes make do with fewer.
func InternalReplicas(b config.Brokers, topic string) (n int, set bool) {
	e, _ := b.Broker(internalTopics[topic] + ".replication.factor")
	return int(config.Number(e.Value)), e.Source != config.Default
}
