package tiering

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// A holeError names offsets that interrupt the uploads.
type holeError struct {
	location    string
	first, next int64
}

func (e holeError) Error() string {
	return fmt.Sprintf("%s lacks intact objects of this partition for offsets %d to %d: restore them first", e.location, e.first, e.next-1)
}

func (a adopter) hole(first, next int64) error {
	return holeError{fmt.Sprintf("%s/%s", a.store, a.prefix), first, next}
}

// refill uploads the survivor's segments if they fill a hole exactly, and reports whether it did.
func (a adopter) refill(ctx context.Context, h holeError) (bool, error) {
	if a.Upload == nil || a.Foreign || !slices.ContainsFunc(a.Log.Segments, func(s seglog.SegmentInfo) bool { return s.LastOffset+1 == h.next }) {
		return false, nil
	}
	for at, writer := h.first, max(rand.Uint32(), 1); at < h.next; {
		u, err := a.Upload(at)
		if u == nil {
			return false, err
		}
		if err := errors.Join(a.put(ctx, u, writer), u.Close()); err != nil {
			return false, err
		}
		at = u.Extent.Next
	}
	return true, nil
}

func (a adopter) put(ctx context.Context, u *partition.Upload, writer uint32) error {
	index := remote.Index{Chunks: u.Chunks, Aborted: u.Aborted}
	encoded := index.Encode()
	name := remote.Name{Base: u.Begin.Base, ID: remote.NewID(rand.Uint32(), writer, remote.Checksum(encoded))}
	if err := a.store.Put(ctx, a.prefix+name.Index(), encoded); err != nil {
		return err
	}
	return a.store.Upload(ctx, a.prefix+name.Log(), u.Data, u.MD5)
}
