package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
)

// repaired returns the objects of an earlier part that this one can begin with. It copies those again
// that are known to be corrupt, and ends before the first that is unusable.
func (w *partWriter) repaired(ctx context.Context, earlier *Part) ([]Object, error) {
	objects := earlier.Objects
	for i, o := range objects {
		name := objectName(w.topic.ID, w.part.Partition, o)
		corrupt := w.findings.corrupt(name)
		if first, next := max(o.First, earlier.Start), min(o.Next, w.part.Start); corrupt && first < next {
			w.part.Unrepaired = append(w.part.Unrepaired, Gap{w.topic.Name, w.part.Partition, first, next})
		}
		switch {
		case o.Next > w.part.End:
			return objects[:i], nil
		case corrupt && o.Next <= w.part.Start: // this backup does not need it
		case corrupt:
			fresh, err := w.copyAgain(ctx, o)
			if fresh == nil {
				return objects[:i], err
			}
			objects[i] = *fresh
		case w.stored[name] != o.Bytes:
			return objects[:i], nil
		}
	}
	return objects, nil
}

// copyAgain stores an object's batches from the cluster under the same name, which repairs the earlier
// backups too. If the log now starts inside the object, the rest becomes a new one. It returns nil if
// the cluster has other batches there, or none.
func (w *partWriter) copyAgain(ctx context.Context, o Object) (*Object, error) {
	data, err := w.readRange(ctx, max(o.First, w.part.Start), o)
	if err != nil || len(data) == 0 {
		return nil, err
	}
	fresh, err := describe(data)
	if err != nil {
		return nil, fmt.Errorf("the cluster's batches from offset %d: %w", o.First, err)
	}
	if fresh.SHA256 != o.SHA256 && (o.First >= w.part.Start || fresh.Last != o.Last) {
		return nil, nil
	}
	if err := w.replace(ctx, fresh, data); err != nil {
		return nil, err
	}
	return &fresh, nil
}

func (w *partWriter) replace(ctx context.Context, o Object, data []byte) error {
	if err := w.put(ctx, o, data); err != nil {
		return err
	}
	w.opts.Note(fmt.Sprintf("%s/%d offsets %d to %d were corrupt in the backup, and were copied again", w.topic.Name, w.part.Partition, o.First, o.Next-1))
	return nil
}

// readRange returns the cluster's batches from an offset to an object's end, or nil if it lacks some or
// they exceed the object's length.
func (w *partWriter) readRange(ctx context.Context, next int64, o Object) (data []byte, _ error) {
	for next < o.Next {
		rest, _, err := w.src.awaitBatches(ctx, w.topic.Name, w.topic.ID, w.part.Partition, next)
		if errors.Is(err, errOutOfRange) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		if err := w.opts.read(ctx, len(rest)); err != nil {
			return nil, err
		}
		before := next
		for next < o.Next {
			b, after, err := record.NextBatch(rest)
			if err != nil { // the end of the response
				break
			}
			if rest = after; b.LastOffset() >= next {
				data, next = append(data, b...), b.LastOffset()+1
			}
		}
		if next == before || int64(len(data)) > o.Bytes {
			return nil, nil
		}
	}
	return data, nil
}

// checkFindings fails if the backup uses an object that was found corrupt after it had been adopted.
func (c *creator) checkFindings(ctx context.Context, stored contents) error {
	now, err := listFindings(ctx, c.place, nil)
	if err != nil {
		return err
	}
	for name := range now.listed {
		if _, used := stored.objects[name]; used && now.corrupt(name) && !c.findings.isIntact(name) {
			return fmt.Errorf("%w: %s", errFilesRemoved, name)
		}
	}
	return nil
}
