package coordinator

import (
	"encoding/binary"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/record"
)

// encodeBatch makes one batch of records that were written at a time, in ms. txn may be nil.
func encodeBatch(records []group.Record, ms int64, txn *group.Transaction) []byte {
	var b record.Builder
	for _, r := range records {
		b.Add(ms, r.Key, r.Value)
	}
	if txn == nil {
		return b.Batch()
	}
	b.Producer = &record.Sequence{ID: txn.ProducerID, Epoch: txn.Epoch, First: -1}
	batch := b.Batch()
	batch.SetTransactional()
	return batch
}

// recordMax is the most that a record takes.
func recordMax(r group.Record) int {
	return len(r.Key) + len(r.Value) + 5*binary.MaxVarintLen32 + 2
}
