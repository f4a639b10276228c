package tiering

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// maxListedIndex bounds an index whose length only the store has told.
const maxListedIndex = 256 << 20

// listed is an upload that the store has objects of. A missing one has 0 bytes.
type listed struct {
	remote.Name
	logBytes, indexBytes int64
}

var errListedEnough = errors.New("the listing has passed the last offset")

// list returns the uploads whose base offsets are in [first, next), in order.
func (o objects) list(ctx context.Context, first, next int64) (all []listed, err error) {
	if o.store == nil {
		return nil, errNoStore
	}
	err = o.store.List(ctx, o.prefix, func(object string, bytes int64) error {
		object = strings.TrimPrefix(object, o.prefix)
		switch name, ok := remote.ParseName(object); {
		case !ok || name.Base < first:
			return nil
		case name.Base >= next:
			return errListedEnough
		case len(all) == 0 || all[len(all)-1].Name != name:
			all = append(all, listed{Name: name})
		}
		if last := &all[len(all)-1]; object == last.Log() {
			last.logBytes = bytes
		} else {
			last.indexBytes = bytes
		}
		return nil
	})
	if errors.Is(err, errListedEnough) {
		err = nil
	}
	return all, err
}

// A candidate is a listed upload as its index describes it. It may belong to another history.
type candidate struct {
	remote.Segment
	index remote.Index
	whole bool // its data object has the right length
}

// describe returns nil if the index is missing or inconsistent. It reads it twice, because no recorded
// checksum would reveal a bad transfer.
func (o objects) describe(ctx context.Context, l listed) (*candidate, error) {
	if l.indexBytes == 0 || l.indexBytes > maxListedIndex {
		return nil, nil
	}
	var reads [2][]byte
	for i := range reads {
		var err error
		if reads[i], err = o.readIndex(ctx, l.Name, l.indexBytes); isLost(err) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	if int64(len(reads[0])) != l.indexBytes || !bytes.Equal(reads[0], reads[1]) {
		return nil, o.explain(l.Index(), errors.New("the store's responses about it differ"))
	}
	seg, index, ok := remote.DescribeIndex(l.Name, reads[0])
	if !ok {
		return nil, nil
	}
	return &candidate{seg, index, seg.Bytes == l.logBytes}, nil
}

// sameRecords reports whether two uploads have the same content, as an abandoned one and its repeat do.
func (c *candidate) sameRecords(other *candidate) bool {
	return slices.Equal(c.index.Chunks, other.index.Chunks) && slices.Equal(c.index.Aborted, other.index.Aborted)
}

// batchesAt downloads the chunk with an offset below c.Next, and returns at least one batch.
func (o objects) batchesAt(ctx context.Context, c *candidate, offset int64) (all []record.Batch, err error) {
	chunks, pos := c.index.Chunks, int64(0)
	for ; chunks[0].Next <= offset; chunks = chunks[1:] {
		pos += chunks[0].Bytes
	}
	var data []byte
	err = retry(ctx, func() (err error) {
		data, err = o.loadChunk(ctx, c.Name, pos, chunks[0])
		return err
	})
	for err == nil && len(data) > 0 {
		var b record.Batch
		if b, data, err = record.NextBatch(data); err != nil {
			return nil, o.explain(c.Log(), fmt.Errorf("%w: %w", remote.ErrCorrupt, err))
		}
		all = append(all, b)
	}
	return all, err
}

// lastEpoch returns the leader epoch of a candidate's last batch, or -1 if that is lost.
func (o objects) lastEpoch(ctx context.Context, c *candidate) (int32, error) {
	if !c.whole {
		return -1, nil
	}
	batches, err := o.batchesAt(ctx, c, c.Next-1)
	if isLost(err) {
		return -1, nil
	} else if err != nil {
		return -1, err
	}
	return batches[len(batches)-1].LeaderEpoch(), nil
}
