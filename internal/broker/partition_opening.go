package broker

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// openingPartition is a replica that is being opened. Its group may have elected it
// by now, and the other nodes may send clients here.
type openingPartition struct {
	b     *Broker
	id    peers.PartitionID
	topic string
}

var _ backend.Partition = openingPartition{}

// Unsettled implements backend.Partition.
func (o openingPartition) Unsettled(int32) bool { return o.b.Replicas.Opening(o.id) }

// Append implements backend.Partition.
func (o openingPartition) Append(w backend.Write, done func(backend.AppendResult)) backend.Flusher {
	o.b.redirects.answer(o.id, func(here bool) {
		if p, ok := o.b.Replicas.Get(o.id); here && ok {
			o.b.local(p, o.id).resume(w, done)
			return
		}
		done(backend.AppendResult{BaseOffset: -1, LogStart: -1, AppendTime: -1, Err: kerr.NotLeaderForPartition})
	})
	return nil
}

// Copies implements backend.Partition.
func (openingPartition) Copies(int) bool { return false }

// Offsets implements backend.Partition.
func (o openingPartition) Offsets() (backend.Offsets, bool) {
	return backend.Offsets{Start: -1, HighWatermark: -1, LastStable: -1, Epoch: -1}, false
}

// Read implements backend.Partition.
func (o openingPartition) Read(backend.Reading) (backend.Data, backend.Offsets, error) {
	none, _ := o.Offsets()
	return nil, none, kerr.NotLeaderForPartition
}

// Identity implements backend.Partition.
func (o openingPartition) Identity() txn.Partition {
	return txn.Partition{Topic: o.topic, TopicID: o.id.TopicID, Index: o.id.Index}
}

// OpenNumber implements backend.Partition.
func (openingPartition) OpenNumber(txn.Producer) int64 { return 0 }

// Watch implements backend.Partition: Backend.TopicsChanged tells when the replica can
// be found.
func (openingPartition) Watch(backend.Watcher, backend.Offsets, bool) {}

// Unwatch implements backend.Partition.
func (openingPartition) Unwatch(backend.Watcher) {}

// OffsetForTimestamp implements backend.Partition.
func (openingPartition) OffsetForTimestamp(context.Context, int64) (offset, timestamp int64, epoch int32, ok bool, err error) {
	return -1, -1, -1, false, kerr.NotLeaderForPartition
}

// MaxTimestamp implements backend.Partition.
func (openingPartition) MaxTimestamp(context.Context) (offset, timestamp int64, epoch int32, ok bool, err error) {
	return -1, -1, -1, false, kerr.NotLeaderForPartition
}

// Tiers implements backend.Partition. The partition may turn out to be tiered once it is open.
func (openingPartition) Tiers() backend.Tiers { return backend.Tiers{Tiered: true} }

// EpochAt implements backend.Partition.
func (openingPartition) EpochAt(int64) int32 { return -1 }

// Confirm implements backend.Partition.
func (openingPartition) Confirm() error { return kerr.NotLeaderForPartition }

// EpochEnd implements backend.Partition.
func (openingPartition) EpochEnd(int32) (int32, int64, error) {
	return -1, -1, kerr.NotLeaderForPartition
}

// DeleteRecords implements backend.PartitionAdmin.
func (openingPartition) DeleteRecords(context.Context, int64) (int64, error) {
	return -1, kerr.NotLeaderForPartition
}

// Producers implements backend.PartitionAdmin.
func (openingPartition) Producers() ([]backend.ProducerInfo, error) {
	return nil, kerr.NotLeaderForPartition
}
