package partition

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A step describes one write of a kindTransactions command. Batches are in the entry's data, in the
// order of their steps.
type step struct {
	op     stepOp
	marker Marker // a batch's step uses only marker.Number
}

type stepOp uint8

const (
	stepBatch  stepOp = 1
	stepCommit stepOp = 2
	stepAbort  stepOp = 3

	batchStepLen  = 1 + 8
	markerStepLen = batchStepLen + 8 + 2 + 4
	// maxSteps keeps an entry's steps within the room that maxEntryBytes leaves.
	maxSteps = 256
)

var errSteps = errors.New("entry has a truncated step")

func (w *Write) step() step {
	switch {
	case w.Marker == nil:
		return step{stepBatch, Marker{Transaction: Transaction{Number: w.Number}}}
	case w.Marker.Commit:
		return step{stepCommit, *w.Marker}
	}
	return step{stepAbort, *w.Marker}
}

// transactional reports whether the write needs a kindTransactions command.
func (w *Write) transactional() bool { return w.Marker != nil || w.Number != 0 }

func (s step) appendTo(b []byte) []byte {
	be := binary.BigEndian
	b = be.AppendUint64(append(b, byte(s.op)), uint64(s.marker.Number))
	if s.op == stepBatch {
		return b
	}
	b = be.AppendUint64(b, uint64(s.marker.ProducerID))
	b = be.AppendUint16(b, uint16(s.marker.Epoch))
	return be.AppendUint32(b, uint32(s.marker.CoordinatorEpoch))
}

func decodeSteps(b []byte) (steps []step, err error) {
	be := binary.BigEndian
	for len(b) > 0 {
		s, size := step{op: stepOp(b[0])}, markerStepLen
		switch s.op {
		case stepBatch:
			size = batchStepLen
		case stepCommit, stepAbort:
		default:
			return nil, fmt.Errorf("entry has a step of kind %d, which this binary does not support: run a newer one", s.op)
		}
		if len(b) < size {
			return nil, errSteps
		}
		s.marker.Number = int64(be.Uint64(b[1:]))
		if s.op != stepBatch {
			s.marker.ProducerID, s.marker.Epoch = int64(be.Uint64(b[9:])), int16(be.Uint16(b[17:]))
			s.marker.CoordinatorEpoch, s.marker.Commit = int32(be.Uint32(b[19:])), s.op == stepCommit
		}
		steps, b = append(steps, s), b[size:]
	}
	return steps, nil
}
