package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
)

// partition backs one up. What is in the place already is not read again, or not
// written again.
func (c *creator) partition(ctx context.Context, id string, t Topic, index int32, planned Partition) (got Partition, err error) {
	if sha256, ok := c.parts[partKey(t.ID, index)]; ok {
		part, err := readPart(ctx, c.place, id, t, index, sha256)
		if err == nil {
			c.opts.done.offsetsDone.Add(planned.End - planned.Start)
			got = part.totals()
			got.Part = sha256
			return got, nil
		}
		var damage *DamageError
		if !errors.As(err, &damage) {
			return got, err
		}
		c.opts.Note(err.Error() + "; it is created again")
	}
	w := partWriter{creator: c, topic: t, part: Part{
		Format: Format, Topic: t.Name, TopicID: t.ID, Partition: index, Start: planned.Start, End: planned.End, Compacted: t.Compacted(),
	}}
	if c.atCut && t.Compacted() { // spares the reading if a plan is resumed too late
		if err := c.checkCut(ctx, id, t, index, planned); err != nil {
			return got, err
		}
	}
	if err := w.look(ctx); err != nil {
		return got, err
	}
	if err := w.goOn(ctx); err != nil {
		return got, err
	}
	if err := w.copy(ctx); err != nil {
		return got, err
	}
	if w.skipped {
		if err := c.src.checkExisting(ctx, t); err != nil {
			return got, err
		}
	}
	if c.atCut { // any topic may have become a compacted one
		if err := c.checkCut(ctx, id, t, index, planned); err != nil {
			return got, err
		}
	}
	got = w.part.totals()
	got.Part, err = putDocument(ctx, c.place, partName(id, t.ID, index), w.part)
	return got, err
}

// partWriter backs up one partition.
type partWriter struct {
	*creator
	topic  Topic
	part   Part
	next   int64            // everything before it is copied or in a gap
	copied int64            // the offset after the last batch in part.Objects or buf; 0 if there is none
	epoch  int32            // the leader epoch of that batch
	buf    []byte           // batches of the next object
	stored map[string]int64 // objects in the place: name to length
	// skipped says that offsets were left out because of an answer about the topic's name, not its id.
	skipped bool
}

// look lists what the place has of the partition, without what is known to be corrupt.
func (w *partWriter) look(ctx context.Context) error {
	w.stored = make(map[string]int64)
	return w.place.List(ctx, dataPrefix(w.topic.ID, w.part.Partition), func(name string, bytes int64) error {
		if !w.findings.corrupt(name) {
			w.stored[name] = bytes
		}
		return nil
	})
}

// goOn takes over what earlier backups have, if the cluster has it still.
func (w *partWriter) goOn(ctx context.Context) error {
	w.next = w.part.Start
	if w.part.Compacted {
		return nil
	}
	objects, err := w.former(ctx)
	if err != nil {
		return err
	}
	listed := len(objects)
	if objects, err = w.interrupted(ctx, objects); err != nil {
		return err
	}
	if len(objects) == 0 || objects[0].First > w.part.Start {
		return nil // what lies before the first may be there still
	}
	last := objects[len(objects)-1]
	same, start, err := w.src.holds(ctx, w.topic.Name, w.topic.ID, w.part.Partition, last, true)
	if same {
		same, err = w.oneHistory(ctx, objects[max(listed-1, 0):])
	}
	if err != nil {
		return err
	}
	if !same {
		if start < last.Next {
			w.opts.Note(fmt.Sprintf("%s/%d has changed at offset %d: it is read again in full", w.topic.Name, w.part.Partition, last.Next-1))
		}
		return nil
	}
	w.part.Objects = slices.DeleteFunc(objects, func(o Object) bool { return o.Next <= w.part.Start })
	w.opts.done.offsetsDone.Add(last.Next - w.next)
	w.next, w.copied, w.epoch = last.Next, last.Next, last.Last.Epoch
	w.opts.report()
	return nil
}

// former returns what the replaced plan, or else the last complete backup, has of the partition.
func (w *partWriter) former(ctx context.Context) ([]Object, error) {
	id, sha256 := w.replaced, w.replacedParts[partKey(w.topic.ID, w.part.Partition)]
	if sha256 == "" && w.last != nil {
		if t, ok := w.last.topic(w.topic.ID); ok && int(w.part.Partition) < len(t.Partitions) {
			id, sha256 = w.last.ID, t.Partitions[w.part.Partition].Part
		}
	}
	if sha256 == "" {
		return nil, nil
	}
	part, err := readPart(ctx, w.place, id, w.topic, w.part.Partition, sha256)
	var damage *DamageError
	if errors.As(err, &damage) {
		w.opts.Note(err.Error() + "; it is read again in full")
		return nil, nil
	}
	if err != nil || part.Compacted {
		return nil, err
	}
	if slices.ContainsFunc(part.Gaps, func(g Gap) bool { return g.Next > w.part.Start }) {
		return nil, nil // the log start has gone back, as it can in a recovery
	}
	return w.repaired(ctx, part)
}

// interrupted adds what a backup has written that was not completed. It is read, since
// no manifest tells of it. Of a topic that was compacted once nothing is taken: what
// compaction has removed would come back.
func (w *partWriter) interrupted(ctx context.Context, objects []Object) ([]Object, error) {
	next := w.part.Start
	if n := len(objects); n > 0 {
		next = objects[n-1].Next
	}
	names := slices.Sorted(maps.Keys(w.stored))
	names = slices.DeleteFunc(names, func(name string) bool {
		first, _, ok := parseObject(name)
		return !ok || len(objects) > 0 && first < next
	})
	if len(names) == 0 {
		return objects, nil
	}
	if compacted, err := w.compacted(); err != nil || compacted[w.topic.ID] {
		return objects, err
	}
	for i := len(names) - 1; len(objects) == 0 && i >= 0; i-- { // the first one holds the log start
		if o, err := w.read(ctx, names[i], 0, next); err != nil {
			return nil, err
		} else if o != nil {
			objects, next = append(objects, *o), o.Next
		}
	}
	for _, name := range names {
		o, err := w.read(ctx, name, next, next)
		if err != nil {
			return nil, err
		}
		if o != nil {
			objects, next = append(objects, *o), o.Next
		}
	}
	return objects, nil
}

// read describes an object that begins at from or behind it, at next or before it, and
// reaches beyond next; nil if it does not, or is damaged.
func (w *partWriter) read(ctx context.Context, name string, from, next int64) (*Object, error) {
	first, sha256, ok := parseObject(name)
	if !ok || first < from || first > next || w.stored[name] > maxObject {
		return nil, nil
	}
	data, err := getNamed(ctx, w.place, name, sha256, maxObject)
	if err != nil {
		delete(w.stored, name) // if it is needed it is written anew
		return nil, unlessDamage(w.findings.update(ctx, name, err))
	}
	o, err := describe(data)
	usable := err == nil && o.First == first && o.Next > next && o.Next <= w.part.End
	if !usable {
		return nil, nil
	}
	return &o, nil
}

// objectBuffers are empty. Growing one for each partition would copy its first object several times.
var objectBuffers = sync.Pool{New: func() any { return new([]byte) }}

// copy reads the rest from the cluster.
func (w *partWriter) copy(ctx context.Context) error {
	buf := objectBuffers.Get().(*[]byte)
	defer objectBuffers.Put(buf)
	*buf = slices.Grow(*buf, w.opts.ObjectBytes)
	w.buf = *buf
	moved, planned, catchUp := time.Now(), w.part.End, time.Now().Add(patience)
	for w.next < w.part.End {
		data, start, end, err := w.src.fetch(ctx, w.topic.Name, w.topic.ID, w.part.Partition, w.next)
		if errors.Is(err, errOutOfRange) && start > w.next {
			if err := w.startRose(ctx, min(start, w.part.End)); err != nil {
				return err
			}
			continue
		}
		if errors.Is(err, errOutOfRange) {
			return fmt.Errorf("it ends at offset %d now, and ended at %d when the backup began: acknowledged records are gone", end, w.part.End)
		}
		if err != nil {
			return err
		}
		if w.next < planned {
			catchUp = time.Now().Add(patience)
		}
		if w.part.Compacted && !w.atCut && end > w.part.End && time.Now().Before(catchUp) {
			// Compaction may have removed a key's last record below the end for one behind
			// it: that one must be in the backup, too.
			w.opts.done.offsets.Add(end - w.part.End)
			w.part.End = end
		}
		if err := w.opts.read(ctx, len(data)); err != nil {
			return err
		}
		before := w.next
		if err := w.take(ctx, data); err != nil {
			return err
		}
		w.opts.done.offsetsDone.Add(min(w.next, w.part.End) - before)
		w.opts.report()
		switch {
		case w.next > before:
			moved = time.Now()
		case w.nothingLeft(ctx):
			w.skipped = true
			w.opts.done.offsetsDone.Add(w.part.End - w.next)
			return w.flush(ctx)
		case time.Since(moved) > patience:
			return noRecordsError(w.next, end)
		}
	}
	return w.flush(ctx)
}

// nothingLeft says whether it is certain that no batch is left up to the end.
func (w *partWriter) nothingLeft(ctx context.Context) bool {
	if w.src.mayBeRemote(ctx, w.topic.Name, w.part.Partition, w.next) {
		return false
	}
	if w.copied == 0 || w.copied < w.next { // no earlier batch is left to ask for
		return w.src.hasNone(ctx, w.topic.Name, w.part.Partition)
	}
	return w.src.nothingFrom(ctx, w.topic.Name, w.topic.ID, w.part.Partition, w.next-1, w.next, w.part.End)
}

// startRose skips what retention or a trim has removed meanwhile. What was copied stays, unless the
// gap could hide its tombstones or transaction markers: deleted keys or aborted records would return.
func (w *partWriter) startRose(ctx context.Context, start int64) error {
	if err := w.flush(ctx); err != nil {
		return err
	}
	w.skipped = true
	w.opts.done.offsetsDone.Add(start - w.next)
	if w.next = start; w.copied == 0 || w.part.Compacted || w.part.totals().Transactional {
		w.part.Start, w.part.Objects, w.part.Gaps, w.copied = start, nil, nil, 0
	} else {
		w.setGap(start)
	}
	return nil
}

// setGap makes the gap after the last copied batch end before an offset.
func (w *partWriter) setGap(next int64) {
	w.part.Gaps = slices.DeleteFunc(w.part.Gaps, func(g Gap) bool { return g.First == w.copied })
	if w.copied < next {
		w.part.Gaps = append(w.part.Gaps, Gap{w.topic.Name, w.part.Partition, w.copied, next})
	}
}

// take adds batches to the next object, and writes it when it is large enough. The
// first batches may begin before the offset that was asked for.
func (w *partWriter) take(ctx context.Context, data []byte) error {
	for rest := data; len(rest) > 0; {
		b, behind, err := record.NextBatch(rest)
		if err != nil && len(rest) < len(data) {
			return nil // cut off by the limit of the answer
		}
		if err != nil {
			return err
		}
		if len(rest) == len(data) {
			if err := w.checkContinues(ctx, b.LeaderEpoch()); err != nil {
				return err
			}
		}
		rest = behind
		if b.LastOffset() < w.next {
			continue
		}
		if b.BaseOffset() >= w.part.End {
			w.next = w.part.End
			return nil
		}
		if err := checkBatch(b, w.copied); err != nil {
			return fmt.Errorf("the cluster's batch at offset %d: %w", w.next, err)
		}
		if b.LastOffset() >= w.part.End {
			return fmt.Errorf("a batch from %d to %d crosses the end, %d", b.BaseOffset(), b.LastOffset(), w.part.End)
		}
		if len(w.buf) > 0 && len(w.buf)+len(b) > w.opts.ObjectBytes {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
		if w.copied > 0 && b.BaseOffset() < w.next { // a trim has ended inside this batch
			w.setGap(b.BaseOffset())
		}
		w.buf = append(w.buf, b...)
		w.next = b.LastOffset() + 1
		w.copied, w.epoch = w.next, b.LeaderEpoch()
		if w.part.Compacted && len(w.buf) > w.opts.ObjectBytes/2 && b.CRC()%8 == 0 {
			// Where compaction has changed something before it, objects soon end at the
			// same batches again, and need not be written again.
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *partWriter) flush(ctx context.Context) error {
	if len(w.buf) == 0 {
		return nil
	}
	o, err := describe(w.buf)
	if err != nil {
		return err
	}
	if err := w.put(ctx, o, w.buf); err != nil {
		return err
	}
	w.part.Objects = append(w.part.Objects, o)
	w.buf = w.buf[:0]
	return nil
}

// put writes an object unless the place has it.
func (w *partWriter) put(ctx context.Context, o Object, data []byte) error {
	name := objectName(w.topic.ID, w.part.Partition, o)
	if w.stored[name] == o.Bytes {
		return nil
	}
	return w.findings.update(ctx, name, w.place.Put(ctx, name, data))
}
