package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka"
)

// openingPartition is a replica that is being opened. Its group may have elected it
// by now, and the other nodes may send clients here.
type openingPartition struct {
	b     *Broker
	id    peers.PartitionID
	topic string
}

var _ kafka.Partition = openingPartition{}

// Unsettled implements kafka.Partition.
func (o openingPartition) Unsettled(int32) bool { return o.b.Replicas.Opening(o.id) }

// Append implements kafka.Partition.
func (o openingPartition) Append(w kafka.Write, done func(kafka.AppendResult)) kafka.Flusher {
	o.b.redirects.answer(o.id, func(here bool) {
		if p, ok := o.b.Replicas.Get(o.id); here && ok {
			o.b.local(p, o.id).resume(w, done)
			return
		}
		done(kafka.AppendResult{BaseOffset: -1, LogStart: -1, AppendTime: -1, Err: kerr.NotLeaderForPartition})
	})
	return nil
}

// Copies implements kafka.Partition.
func (openingPartition) Copies(int) bool { return false }

// Offsets implements kafka.Partition.
func (o openingPartition) Offsets() (kafka.Offsets, bool) {
	return kafka.Offsets{Start: -1, HighWatermark: -1, LastStable: -1, Epoch: -1}, false
}

// Read implements kafka.Partition.
func (o openingPartition) Read(kafka.Reading) (kafka.Data, kafka.Offsets, error) {
	none, _ := o.Offsets()
	return nil, none, kerr.NotLeaderForPartition
}

// Identity implements kafka.Partition.
func (o openingPartition) Identity() txn.Partition {
	return txn.Partition{Topic: o.topic, TopicID: o.id.TopicID, Index: o.id.Index}
}

// OpenNumber implements kafka.Partition.
func (openingPartition) OpenNumber(txn.Producer) int64 { return 0 }

// Watch implements kafka.Partition: Backend.TopicsChanged tells when the replica can
// be found.
func (openingPartition) Watch(kafka.Watcher, kafka.Offsets, bool) {}

// Unwatch implements kafka.Partition.
func (openingPartition) Unwatch(kafka.Watcher) {}

// OffsetForTimestamp implements kafka.Partition.
func (openingPartition) OffsetForTimestamp(context.Context, int64) (offset, timestamp int64, epoch int32, ok bool, err error) {
	return -1, -1, -1, false, kerr.NotLeaderForPartition
}

// MaxTimestamp implements kafka.Partition.
func (openingPartition) MaxTimestamp(context.Context) (offset, timestamp int64, epoch int32, ok bool, err error) {
	return -1, -1, -1, false, kerr.NotLeaderForPartition
}

// Tiers implements kafka.Partition. The partition may turn out to be tiered once it is open.
func (openingPartition) Tiers() kafka.Tiers { return kafka.Tiers{Tiered: true} }

// EpochAt implements kafka.Partition.
func (openingPartition) EpochAt(int64) int32 { return -1 }

// Confirm implements kafka.Partition.
func (openingPartition) Confirm() error { return kerr.NotLeaderForPartition }

// EpochEnd implements kafka.Partition.
func (openingPartition) EpochEnd(int32) (int32, int64, error) {
	return -1, -1, kerr.NotLeaderForPartition
}

// DeleteRecords implements kafka.PartitionAdmin.
func (openingPartition) DeleteRecords(context.Context, int64) (int64, error) {
	return -1, kerr.NotLeaderForPartition
}

// Producers implements kafka.PartitionAdmin.
func (openingPartition) Producers() ([]kafka.ProducerInfo, error) {
	return nil, kerr.NotLeaderForPartition
}
