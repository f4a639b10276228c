package tiering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sort"
	"strings"

	"golang.org/x/sync/semaphore"

	"github.com/raftsman/raftsman/internal/base/lru"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// TopicPrefix returns the prefix of all objects of a topic.
func TopicPrefix(clusterID, topicID string) string { return clusterID + "/" + topicID + "/" }

const (
	indexesAtOnce = 64
	indexOverhead = 512 // bytes that a cached index takes beyond its encoding
)

// A catalog reads verified objects, and caches indexes.
type catalog struct {
	store     objstore.Store // may be nil
	clusterID string
	indexes   *lru.Cache[string, remote.Index]
	limit     int64               // bytes of cached indexes, and of those being loaded
	loading   *semaphore.Weighted // of limit

	rediscovered *lru.Cache[rediscoveryKey, rediscovery]
	repeater     *repeater
}

func newCatalog(store objstore.Store, clusterID string, bytes int64) *catalog {
	return &catalog{store, clusterID, lru.New[string, remote.Index](bytes, nil, nil), bytes, semaphore.NewWeighted(bytes),
		lru.New[rediscoveryKey, rediscovery](bytes/4, nil, nil), new(repeater)}
}

// objects are those of one partition.
type objects struct {
	*catalog
	prefix  string
	history func() remote.History
}

func (c *catalog) of(t partition.Tier) objects {
	id := t.Identity()
	return c.partition(id.TopicID, id.Index, t.History)
}

func (c *catalog) partition(topicID string, index int32, history func() remote.History) objects {
	return objects{c, fmt.Sprintf("%s%d/", TopicPrefix(c.clusterID, topicID), index), history}
}

// isLost reports whether the store has responded, and does not have the recorded bytes.
func isLost(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, remote.ErrCorrupt) || errors.Is(err, objstore.ErrTooLong) || errors.Is(err, objstore.ErrTooShort)
}

// explain makes an error name its object.
func (o objects) explain(name string, err error) error {
	if err == nil || o.store == nil {
		return err
	}
	if !strings.Contains(err.Error(), name) {
		err = fmt.Errorf("%s/%s%s: %w", o.store, o.prefix, name, err)
	}
	return objectError{err, o.prefix + name}
}

type objectError struct {
	error
	object string
}

func (e objectError) Unwrap() error { return e.error }

func (o objects) index(ctx context.Context, seg remote.Segment) (remote.Index, error) {
	if x, ok := o.indexes.Get(o.prefix + seg.Index()); ok {
		return x, nil
	}
	x, err := o.loadIndex(ctx, seg)
	if err == nil {
		o.remember(seg, x)
	}
	return x, err
}

func (o objects) remember(seg remote.Segment, x remote.Index) {
	o.indexes.Add(o.prefix+seg.Index(), x, int64(seg.IndexBytes)+indexOverhead)
}

// loadIndex bypasses the cache.
func (o objects) loadIndex(ctx context.Context, seg remote.Segment) (x remote.Index, err error) {
	if seg.IsGap() {
		return x, fmt.Errorf("%s/%s has no objects that are known to hold this partition's offsets %d to %d: %w", o.store, o.prefix, seg.Base, seg.Next-1, fs.ErrNotExist)
	}
	b, err := o.readIndex(ctx, seg.Name, int64(seg.IndexBytes))
	if err == nil {
		x, err = remote.DecodeIndex(seg, b)
	}
	return x, o.explain(seg.Index(), err)
}

func (o objects) readIndex(ctx context.Context, n remote.Name, bytes int64) ([]byte, error) {
	if o.store == nil {
		return nil, errNoStore
	}
	weight := min(max(bytes, o.limit/indexesAtOnce), o.limit)
	if err := o.loading.Acquire(ctx, weight); err != nil {
		return nil, err
	}
	defer o.loading.Release(weight)
	b, err := o.repeater.do(ctx, func(ctx context.Context) ([]byte, error) { return o.store.Get(ctx, o.prefix+n.Index(), bytes) })
	return b, o.explain(n.Index(), err)
}

// spanning is a run, a segment or a chunk.
type spanning interface{ Span() remote.Extent }

// from drops the items that end at or before an offset.
func from[T spanning](all []T, offset int64) []T {
	return all[sort.Search(len(all), func(i int) bool { return all[i].Span().Next > offset }):]
}

// loadChunk downloads and verifies the chunk at a position in a segment.
func (o objects) loadChunk(ctx context.Context, seg remote.Name, pos int64, c remote.Chunk) ([]byte, error) {
	b, err := o.repeater.do(ctx, func(ctx context.Context) ([]byte, error) {
		b := newBuffer(c.Bytes)
		return b, o.store.ReadRange(ctx, o.prefix+seg.Log(), b, pos)
	})
	if err != nil {
		return nil, o.explain(seg.Log(), err) // a cancelled call may still write to b
	}
	if crc := remote.Checksum(b); crc != c.CRC {
		err := fmt.Errorf("%w: bytes %d to %d have crc32c %08x, expected %08x", remote.ErrCorrupt, pos, pos+c.Bytes, crc, c.CRC)
		return nil, o.explain(seg.Log(), err)
	}
	return b, nil
}

func (o objects) remove(ctx context.Context, n remote.Name) error {
	if n.ID == 0 { // a gap
		return nil
	}
	for _, name := range []string{n.Log(), n.Index()} {
		if err := o.store.Delete(ctx, o.prefix+name); err != nil {
			return o.explain(name, err)
		}
	}
	o.indexes.Remove(o.prefix + n.Index())
	return nil
}
