package broker

import (
	"context"
	"encoding/json"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// DeleteRecords implements backend.PartitionAdmin. raft answers a proposal soon,
// also when there is no majority, so ctx is not waited for.
func (l localPartition) DeleteRecords(ctx context.Context, offset int64) (int64, error) {
	if err := ctx.Err(); err != nil {
		return -1, err
	}
	start, err := l.p.DeleteRecords(offset)
	return start, kafkaError(err)
}

// Producers implements backend.PartitionAdmin.
func (l localPartition) Producers() ([]backend.ProducerInfo, error) {
	known, err := l.p.Producers()
	if err != nil {
		return nil, kafkaError(err)
	}
	list := make([]backend.ProducerInfo, len(known))
	for i, p := range known {
		list[i] = backend.ProducerInfo(p)
	}
	return list, nil
}

// Mirrored implements backend.PartitionAdmin.
func (l localPartition) Mirrored() bool { return l.p.Mirror().Copies() }

// Mirrored implements backend.PartitionAdmin.
func (openingPartition) Mirrored() bool { return false }

// ReadOnly implements backend.PartitionAdmin.
func (l localPartition) ReadOnly() error { return l.p.Mirror().Refusal() }

// ReadOnly implements backend.PartitionAdmin.
func (openingPartition) ReadOnly() error { return nil }

// Origin implements backend.PartitionAdmin.
func (l localPartition) Origin() (encoded []byte) {
	if o, final := l.p.Mirror().Origin(); final {
		o.Retains = l.p.Mirror().Retains()
		encoded, _ = json.Marshal(o) // it has only plain fields
	}
	return encoded
}

// Origin implements backend.PartitionAdmin.
func (openingPartition) Origin() []byte { return nil }
