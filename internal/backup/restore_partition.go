package backup

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/record"
)

// fillBytes is about how much is sent at a time: one entry of the partition's log.
const fillBytes = 1<<20 - 16<<10

// token says which partition of which backup another one is filled from.
func (r *restorer) token(t chosen, index int32) int64 {
	h := sha256.Sum256(fmt.Appendf(nil, "%s %s %s %d", r.m.ID, t.ID, t.Partitions[index].Part, index))
	return int64(binary.BigEndian.Uint64(h[:])>>1) | 1
}

// request is about a partition that begins where the first object does: the log start may
// lie in the midst of a batch.
func (r *restorer) request(t chosen, index int32, part *Part) httpapi.RefillRequest {
	q := httpapi.RefillRequest{Topic: t.into, Partition: index, Token: r.token(t, index), Offset: part.Start}
	if len(part.Objects) > 0 {
		q.Offset = min(q.Offset, part.Objects[0].First)
	}
	return q
}

// readPart and readObject record the corruption that they find.
func (r *restorer) readPart(ctx context.Context, t Topic, index int32) (*Part, error) {
	part, err := readSummed(ctx, r.place, r.m.ID, t, index)
	return part, r.findings.update(ctx, partFileName(r.m.ID, t.ID, index, t.Partitions[index].Part), err)
}

func (r *restorer) readObject(ctx context.Context, part *Part, o Object) ([]byte, error) {
	data, err := readObject(ctx, r.place, &r.opts.Work, part, o)
	return data, r.findings.update(ctx, objectName(part.TopicID, part.Partition, o), err)
}

// begin closes a partition to producers, unless an earlier try has filled and opened it.
func (r *restorer) begin(ctx context.Context, t chosen, index int32) error {
	part, err := r.readPart(ctx, t.Topic, index)
	if err != nil {
		return err
	}
	s, err := r.target.state(ctx, t.into, index)
	if err != nil {
		return err
	}
	q := r.request(t, index, part)
	if s.Token == 0 && s.Next > 0 {
		return r.restored(ctx, t, part, s)
	}
	if s.Token != 0 && s.Token != q.Token {
		return fmt.Errorf("topic %s is partly restored from another backup than %s: give the --id of that backup, or delete the topic", t.into, r.m.ID)
	}
	if s, err = r.target.begin(ctx, q); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.filled == nil {
		r.filled = make(map[string]int64)
	}
	r.filled[partKey(t.ID, index)] = s.Next
	return nil
}

// checkLeftAlone returns the error that begin has for a partition with records. It changes nothing.
func (r *restorer) checkLeftAlone(ctx context.Context, t chosen, index int32) error {
	if t.existing == nil || !t.leftAlone[index] {
		return nil
	}
	part, err := r.readPart(ctx, t.Topic, index)
	if err != nil {
		return err
	}
	s, err := r.target.state(ctx, t.into, index)
	if err != nil {
		return err
	}
	return r.restored(ctx, t, part, s)
}

// next is up to where a partition is filled; ok is false if it was open already.
func (r *restorer) next(t chosen, index int32) (next int64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, ok = r.filled[partKey(t.ID, index)]
	return next, ok
}

// fill sends what the target does not have of a partition.
func (r *restorer) fill(ctx context.Context, t chosen, index int32) (err error) {
	p := t.Partitions[index]
	at := p.Start
	defer func() {
		if err == nil {
			r.opts.done.offsetsDone.Add(p.End - at)
			r.opts.done.partitionsDone.Add(1)
			r.opts.report()
		}
	}()
	next, ok := r.next(t, index)
	if !ok {
		return nil
	}
	part, err := r.readPart(ctx, t.Topic, index)
	if err != nil {
		return err
	}
	to := r.request(t, index, part)
	for _, o := range part.Objects {
		var data []byte
		if o.Next > next {
			if data, err = r.readObject(ctx, part, o); err != nil {
				return err
			}
			r.checkUnjudged(data)
		}
		for len(data) > 0 {
			chunk, rest, err := split(data, max(part.Start, next))
			if err != nil {
				return err
			}
			data = rest
			if len(chunk) == 0 {
				continue // nothing of it is wanted
			}
			s, err := r.target.fill(ctx, to, chunk)
			if err != nil {
				return err
			}
			next = s.Next
		}
		r.opts.done.offsetsDone.Add(o.Next - at)
		at = o.Next
		r.opts.report()
	}
	if next < part.End { // the last records were removed before they were copied
		_, err = r.target.fill(ctx, to, record.Empty(part.End-1))
	}
	return err
}

// open ends the refill of a partition.
func (r *restorer) open(ctx context.Context, t chosen, index int32) error {
	if _, ok := r.next(t, index); !ok {
		return nil // it was open already
	}
	p := t.Partitions[index]
	return r.target.end(ctx, httpapi.RefillRequest{Topic: t.into, Partition: index, Token: r.token(t, index), Offset: p.Start, Next: p.End})
}

// restored says why a partition that has records can't be what an earlier try has
// restored and opened, or nil.
func (r *restorer) restored(ctx context.Context, t chosen, part *Part, s httpapi.RefillState) error {
	if s.Ended == r.token(t, part.Partition) {
		return nil
	}
	refused := fmt.Errorf("topic %s is not empty: its offsets go from %d to %d; delete it, or restore under another name", t.into, s.Start, s.Next)
	if config.IsRegistry(t.into, t.Config) {
		refused = fmt.Errorf("the cluster has other schemas than the backup: stop the applications that register them, delete the topic %s after setting %s=false, and restore again",
			t.into, config.DeletionProtection)
	}
	if s.Next < part.End || s.Start < part.Start {
		return refused
	}
	if len(part.Objects) == 0 {
		return nil
	}
	details, err := r.src.topics(ctx, t.into)
	if err == nil {
		err = details[t.into].Err
	}
	if err != nil {
		return err
	}
	id := uuidOf(details[t.into].ID)
	if id == t.ID && s.Start > part.Start {
		gone := fmt.Sprintf("topic %s is the one that was backed up, and its records from offset %d to %d were deleted since", t.into, part.Start, min(s.Start, part.End)-1)
		if len(r.opts.Topics) > 0 {
			return fmt.Errorf("%s: restore it under another name, leave it out, or delete it first", gone)
		}
		r.opts.Note(gone + ": it stays as it is; name it to restore it")
		return nil
	}
	last := part.Objects[len(part.Objects)-1]
	if s.Start >= last.Next {
		return nil // retention has removed it since
	}
	same, _, err := r.src.holds(ctx, t.into, id, part.Partition, last, false)
	if err != nil {
		return err
	}
	if !same {
		return refused
	}
	return nil
}

// split takes about fillBytes of batches off data, without those wholly below start.
// data was checked.
func split(data []byte, start int64) (chunk, rest []byte, err error) {
	rest = data
	for len(rest) > 0 {
		b, behind, err := record.NextBatch(rest)
		if err != nil {
			return nil, nil, err
		}
		switch {
		case b.LastOffset() < start && len(chunk) == 0:
			data = behind
		case len(chunk) > 0 && len(chunk)+len(b) > fillBytes:
			return chunk, rest, nil
		default:
			chunk = data[:len(data)-len(behind)]
		}
		rest = behind
	}
	return chunk, rest, nil
}
