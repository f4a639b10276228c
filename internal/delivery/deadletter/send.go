package deadletter

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// A call of peers.KindDeadLetters has big-endian numbers:
//
//	partition (4 bytes) | length of the topic id (2) | topic id | record batch
//
// The reply is empty once the batch is stored as with acks=all. Any other means that it is too large.
const prefixBytes = 6

var (
	errMalformed = errors.New("a message with dead letters is malformed")
	errNoLeader  = errors.New("the partition has no leader")
	errDiskFull  = errors.New("the leader's disk is full")
)

func encode(id peers.PartitionID, batch []byte) []byte {
	b := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(nil, uint32(id.Index)), uint16(len(id.TopicID)))
	return append(append(b, id.TopicID...), batch...)
}

func decode(b []byte) (id peers.PartitionID, batch []byte, err error) {
	if len(b) < prefixBytes {
		return id, nil, errMalformed
	}
	end := prefixBytes + int(binary.BigEndian.Uint16(b[4:]))
	if id.Index = int32(binary.BigEndian.Uint32(b)); len(b) < end || id.Index < 0 {
		return id, nil, errMalformed
	}
	id.TopicID = string(b[prefixBytes:end])
	return id, b[end:], nil
}

// send stores a batch through the partition's leader. After an error it may or may not be stored.
func (w *Writer) send(ctx context.Context, to route, batch []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	switch to.Leader {
	case 0:
		return errNoLeader
	case w.opts.Self:
		return w.store(ctx, to.id(), batch)
	}
	reply, err := w.opts.Net.Call(ctx, to.Leader, raftnet.Bulk, peers.KindDeadLetters, encode(to.id(), batch))
	if err == nil && len(reply) > 0 {
		return partition.ErrTooLarge
	}
	return err
}

func (w *Writer) receive(_ int32, payload []byte) ([]byte, error) {
	id, batch, err := decode(payload)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	if err = w.store(ctx, id, batch); errors.Is(err, partition.ErrTooLarge) {
		return []byte{1}, nil
	}
	return nil, err
}

func (w *Writer) store(ctx context.Context, id peers.PartitionID, batch []byte) error {
	p, open := w.opts.Replicas.Get(id)
	switch {
	case !open:
		return partition.ErrNotLeader
	case w.opts.DiskFull():
		return errDiskFull
	}
	result := make(chan error, 1)
	p.Append(partition.Write{Batch: batch, All: true}, func(r partition.AppendResult) { result <- r.Err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
