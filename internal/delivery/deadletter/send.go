package deadletter

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// lettersCall stores a batch as with acks=all.
var lettersCall = peercall.NewCall(peercall.KindDeadLetters,
	peercall.Binary(lettersRequest.encode, decodeLettersRequest),
	peercall.Binary(lettersResponse.encode, decodeLettersResponse))

var (
	errMalformed = errors.New("a message with dead letters is malformed")
	errNoLeader  = errors.New("the partition has no leader")
	errDiskFull  = errors.New("the leader's disk is full")
)

// A lettersRequest travels with big-endian numbers:
//
//	partition (4 bytes) | length of the topic id (2) | topic id | record batch
type lettersRequest struct {
	partition peers.PartitionID
	batch     []byte
}

const prefixBytes = 6 // before the topic id

func (r lettersRequest) encode() []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(r.partition.Index))
	b = binary.BigEndian.AppendUint16(b, uint16(len(r.partition.TopicID)))
	b = append(b, r.partition.TopicID...)
	return append(b, r.batch...)
}

// decodeLettersRequest returns a request whose batch is part of b.
func decodeLettersRequest(b []byte) (lettersRequest, error) {
	if len(b) < prefixBytes {
		return lettersRequest{}, errMalformed
	}
	index := int32(binary.BigEndian.Uint32(b))
	batchStart := prefixBytes + int(binary.BigEndian.Uint16(b[4:]))
	if index < 0 || len(b) < batchStart {
		return lettersRequest{}, errMalformed
	}
	id := peers.PartitionID{TopicID: string(b[prefixBytes:batchStart]), Index: index}
	return lettersRequest{partition: id, batch: b[batchStart:]}, nil
}

// A lettersResponse is empty once the batch is stored. Any bytes mean that the batch is too large.
type lettersResponse struct {
	tooLarge bool
}

func (r lettersResponse) encode() []byte {
	if r.tooLarge {
		return []byte{1}
	}
	return nil
}

func decodeLettersResponse(b []byte) (lettersResponse, error) {
	return lettersResponse{tooLarge: len(b) > 0}, nil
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
	response, err := lettersCall.Do(ctx, w.opts.Net, to.Leader, lettersRequest{partition: to.id(), batch: batch})
	if response.tooLarge {
		return partition.ErrTooLarge
	}
	return err
}

// handleLetters stores a peer's batch in a partition that this node leads.
func (w *Writer) handleLetters(_ int32, req lettersRequest) (lettersResponse, error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	err := w.store(ctx, req.partition, req.batch)
	if errors.Is(err, partition.ErrTooLarge) {
		return lettersResponse{tooLarge: true}, nil
	}
	return lettersResponse{}, err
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
