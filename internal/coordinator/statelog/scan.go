package statelog

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
)

// loadChunk is how much of the log is read at once.
const loadChunk = 1 << 20

// ErrTermOver says that the replica no longer leads in the coordinator's term.
var ErrTermOver = errors.New("the term is over")

// Stored is a record of a coordinator's log. Its bytes are valid during the call that gets it.
type Stored struct {
	Offset     int64
	Key, Value []byte // a nil value is a tombstone
	// Open is the producer of the open transaction that has the record, or -1.
	Open int64
	Time int64 // when it was written, in Unix ms
}

// Scan waits until the replica may serve, and visits the log's records in order, without those of
// aborted transactions. Nobody else may write to the log meanwhile.
func Scan(ctx context.Context, log Log, term uint64, visit func(Stored)) error {
	_, err := ScanFrom(ctx, log, term, 0, visit)
	return err
}

// ScanFrom is Scan from the offset that an earlier call has returned. Others may append meanwhile, but not in transactions.
func ScanFrom(ctx context.Context, log Log, term uint64, from int64, visit func(Stored)) (end int64, _ error) {
	start, end, err := awaitLog(ctx, log, term)
	if err == nil {
		err = scan(ctx, log, max(start, from), end, visit)
	}
	if _, _, ok := log.Serves(term); err != nil && !ok {
		return end, ErrTermOver
	}
	return end, err
}

// scan visits no batch from end on.
func scan(ctx context.Context, log Log, start, end int64, visit func(Stored)) error {
	open, list, err := log.Outcomes()
	if err != nil {
		return err
	}
	aborted, openFrom := record.NewAbortedSet(list), make(map[int64]int64, len(open))
	for _, t := range open {
		openFrom[t.ProducerID] = t.First
	}
	for at := start; at < end; {
		if err := ctx.Err(); err != nil {
			return err
		}
		chunk, err := log.Read(at, loadChunk)
		if err != nil {
			return fmt.Errorf("read from offset %d: %w", at, err)
		}
		if len(chunk) == 0 {
			break // the log starts later by now, or all that is left was compacted away
		}
		for len(chunk) > 0 {
			var b record.Batch
			if b, chunk, err = record.NextBatch(chunk); err != nil {
				return fmt.Errorf("batch at offset %d: %w", at, err)
			}
			if b.BaseOffset() >= end {
				return nil
			}
			if b.LastOffset() < at {
				return fmt.Errorf("batch with offsets up to %d where %d should be", b.LastOffset(), at)
			}
			if at = b.LastOffset() + 1; b.Control() || aborted.Has(b) {
				continue
			}
			producer := int64(-1)
			if first, ok := openFrom[b.ProducerID()]; ok && b.Transactional() && b.BaseOffset() >= first {
				producer = b.ProducerID()
			}
			err := record.Records(b, func(offset, written int64, key, value []byte) bool {
				visit(Stored{offset, key, value, producer, written})
				return true
			})
			if err != nil {
				return fmt.Errorf("records of the batch at offset %d: %w", b.BaseOffset(), err)
			}
		}
	}
	return nil
}

// awaitLog returns the log's bounds when the replica may serve.
func awaitLog(ctx context.Context, log Log, term uint64) (start, end int64, err error) {
	for {
		changed := log.Changed()
		if start, end, ok := log.Serves(term); ok {
			return start, end, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, 0, ctx.Err()
		}
	}
}
