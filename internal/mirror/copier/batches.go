package copier

import (
	"errors"

	"github.com/raftsman/raftsman/internal/model/record"
)

// fetched is the usable part of a partition's response.
type fetched struct {
	batches []byte
	gap     int64 // the first offset that compaction has removed, or the base of its batch; -1 for none
}

// wholeBatches returns up to limit valid batches at the start of data, which was fetched at offset from a
// log that ends at end. An invalid batch is an obstacle once it is the first. The checksum does not cover
// offsets, so if those are out of order no batch is trusted.
func wholeBatches(data []byte, offset, end int64, limit int, check func(record.Batch) error) (fetched, error) {
	got := fetched{gap: -1}
	for rest, next := data, offset; limit > 0 && len(rest) > record.AssignedLen; limit-- {
		if record.Batch(rest).Size() > int64(len(rest)) {
			break // Kafka cuts the last batch at the size limit
		}
		b, after, err := record.NextBatch(rest)
		if err == nil {
			err = check(b)
		}
		switch first := len(got.batches) == 0; {
		case err != nil && !first:
			return got, nil
		case errors.Is(err, record.ErrUnsupportedMagic):
			return got, obstaclef(batchInvalid, "the source's batch at offset %d is corrupt, or has a message format from before Kafka 0.11: %w", next, err)
		case err != nil:
			o := obstacle{cause: batchInvalid}
			errors.As(err, &o) // check may know better
			return got, obstaclef(o.cause, "the source's batch at offset %d cannot be stored: %w", next, err)
		case b.LastOffset() < next || !first && b.BaseOffset() < next:
			return fetched{}, obstaclef(batchInvalid, "the source's batches are corrupt: offset %d follows offset %d", b.BaseOffset(), next-1)
		case b.LastOffset() >= end: // it was committed while the source built the response
			return got, nil
		case got.gap < 0 && (b.BaseOffset() > next || hasGap(b)):
			got.gap = next
		}
		got.batches, rest, next = data[:len(data)-len(after)], after, b.LastOffset()+1
	}
	return got, nil
}
