package kafka

import (
	"bytes"
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/record"
)

// Compaction, restores and mirrors leave batches without records, and batches whose last records are gone.
// kafkajs goes on after the last record or marker that it has seen, so it repeats a fetch that has none. A read that
// finds no record at the client's offset or later therefore goes on to the next one, also in a later segment.
//
// No batch is left out, because a backup recognises its partition by the batch at an offset. All of them count as
// one with the batch that has the record, for the rule that the first batch may exceed the client's limits.

// emptyPause delays a response that has only batches without records, which kafkajs asks for again at once.
const emptyPause = 100 * time.Millisecond

// readOnToRecord extends p.data, which is the result of r, until it has a record from the client's offset on. If a
// read fails, the client gets what there is. Its next fetch then meets the failure.
func (p *fetchPart) readOnToRecord(r backend.Reading, mostBytes int) {
	if beginsWithRecordFrom(p.data, p.offset) {
		return
	}
	run := &dataRun{}
	run.add(p.data)
	found, empty := findRecordFrom(p.data, p.offset)
	p.data = run
	maxBytes := r.MaxBytes
	for !found && run.Next() < p.readable() && run.Len() < mostBytes {
		r.Offset = run.Next()
		r.MaxBytes = max(maxBytes-run.Len(), 0)
		later := p.readLater(r)
		if later == nil {
			break
		}
		run.add(later)
		found, _ = findRecordFrom(later, p.offset)
	}
	p.empty = empty && !found
}

// readLater returns the batches of a further read, or nil if there are none now.
func (p *fetchPart) readLater(r backend.Reading) backend.Data {
	data, offsets, err := p.part.Read(r)
	p.pending = errors.Is(err, backend.ErrPending)
	if err == nil || p.pending {
		p.offsets = offsets
	}
	if data != nil && (err != nil || data.Len() == 0) {
		data.Release()
		return nil
	}
	return data
}

// beginsWithRecordFrom reports whether the first header proves that there is a record at offset or later. That is the
// rule, so it reads nothing else.
func beginsWithRecordFrom(d backend.Data, offset int64) bool {
	first := record.Batch(d.Bytes()[0])
	return len(first) >= record.BatchHeaderLen && countsBeyond(first, offset)
}

// countsBeyond reports whether a batch has too many records for all of them to lie below offset.
func countsBeyond(header record.Batch, offset int64) bool {
	count := int64(header.NumRecords())
	return count > 0 && header.BaseOffset()+count > offset
}

// findRecordFrom reports whether d has a record or marker at offset or later, and whether it has none at all.
func findRecordFrom(d backend.Data, offset int64) (found, empty bool) {
	var straddling record.Batch // begins below offset, and has lost records
	for rest := bytes.Join(d.Bytes(), nil); len(rest) > 0; {
		b, after, err := record.NextBatch(rest)
		if err != nil || countsBeyond(b, offset) { // what does not decode is for the client to report
			return true, false
		}
		if b.NumRecords() > 0 {
			straddling = b
		}
		rest = after
	}
	if straddling == nil {
		return false, true
	}
	err := record.Records(straddling, func(at, _ int64, _, _ []byte) bool {
		found = at >= offset
		return !found
	})
	return found || err != nil, false
}

// dataRun is the Data of consecutive reads, of which only the last has records for the client.
type dataRun struct {
	reads  []backend.Data
	pieces [][]byte
	size   int
}

func (r *dataRun) add(d backend.Data) {
	r.reads = append(r.reads, d)
	r.pieces = append(r.pieces, d.Bytes()...)
	r.size += d.Len()
}

func (r *dataRun) last() backend.Data        { return r.reads[len(r.reads)-1] }
func (r *dataRun) Bytes() [][]byte           { return r.pieces }
func (r *dataRun) Len() int                  { return r.size }
func (r *dataRun) Next() int64               { return r.last().Next() }
func (r *dataRun) Aborted() []record.Aborted { return r.last().Aborted() }

func (r *dataRun) Release() {
	for _, d := range r.reads {
		d.Release()
	}
}
