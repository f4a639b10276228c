package tiering

import (
	"bytes"
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// standing is how surely an upload belongs to a survivor's history.
type standing uint8

const (
	foreign   standing = iota
	plausible          // its leader epoch fits
	continued          // the index of a plausible one lists it
	recorded           // the survivor's state names it
)

// An upload is a candidate for adoption. To save memory, its index has no list of earlier segments.
type upload struct {
	*candidate
	parent    remote.Segment // the last in that list, or zero
	listsFrom int64          // the offset at which that list begins
	cloned    bool           // it, or one that it continues, contradicts the survivor's records
	standing  standing
}

// contradicts reports whether an upload cannot be a repeat of a segment that has its last offset.
func (u *upload) contradicts(seg remote.Segment) bool {
	differs := u.Bytes != seg.Bytes || u.MaxTimestamp >= 0 && u.MaxTimestamp != seg.MaxTimestamp
	return !seg.IsGap() && u.Name != seg.Name && (u.Next != seg.Next || u.Base == seg.Base && differs)
}

// ownUploads judges the listed uploads that reach beyond the survivor's local start. local are the recorded ones.
func (a adopter) ownUploads(ctx context.Context, all []listed, local []remote.Segment) ([]*upload, error) {
	first := a.Local // or the offset of a segment that has it
	if len(local) > 0 {
		first = local[0].Base
	}
	if a.Local == a.Start {
		first = 0
	}
	uploads := make([]*upload, len(all))
	reads, reading := errgroup.WithContext(ctx)
	reads.SetLimit(verifyProbes)
	for i, l := range all {
		if l.Base >= first {
			reads.Go(func() (err error) {
				uploads[i], err = a.examine(reading, l)
				return err
			})
		}
	}
	if err := reads.Wait(); err != nil {
		return nil, err
	}
	uploads = slices.DeleteFunc(uploads, func(u *upload) bool { return u == nil })
	byName := make(map[remote.Name]*upload, len(uploads))
	for _, u := range uploads {
		parent := byName[u.parent.Name]
		byName[u.Name], u.cloned = u, u.cloned || parent != nil && parent.cloned
		if own := from(local, u.Next-1); len(own) > 0 && u.contradicts(own[0]) {
			u.cloned = true
		}
	}
	vouch := func(seg remote.Segment, s standing) {
		if u := byName[seg.Name]; u != nil && u.IndexCRC != seg.IndexCRC {
			u.whole = false
		} else if u != nil && u.standing < s {
			u.standing, u.MaxTimestamp = s, max(u.MaxTimestamp, seg.MaxTimestamp)
		}
	}
	for _, seg := range local {
		vouch(seg, recorded)
	}
	for _, u := range slices.Backward(uploads) {
		if u.standing == foreign && !u.cloned {
			epoch, err := a.lastEpoch(ctx, u.candidate)
			if err != nil {
				return nil, err
			}
			if epoch >= 0 && (u.Next > a.Next && epoch >= a.minEpoch || u.Next <= a.Next && epoch == a.EpochAt(u.Next-1)) {
				u.standing = plausible
			}
		}
		if u.standing != foreign {
			vouch(u.parent, continued)
		}
	}
	return uploads, nil
}

// examine compares an upload with the survivor's newest segment and its last batch. It may return nil.
func (a adopter) examine(ctx context.Context, l listed) (*upload, error) {
	c, err := a.describe(ctx, l)
	if c == nil || c.Next <= a.Local {
		return nil, err
	}
	u, earlier := &upload{candidate: c}, c.index.Earlier
	if c.index.Earlier = nil; len(earlier) > 0 {
		u.parent, u.listsFrom = earlier[len(earlier)-1], earlier[0].Base
	}
	if n := len(a.Runs); n > 0 && !a.Runs[n-1].Newest.IsGap() {
		newest := a.Runs[n-1].Newest
		u.cloned = slices.ContainsFunc(earlier, func(s remote.Segment) bool {
			return s.Base < newest.Next && newest.Next < s.Next || s.Base == newest.Base && s.Extent != newest.Extent
		})
	}
	if a.Last != nil && c.whole && c.Base <= a.Last.LastOffset() && a.Last.LastOffset() < c.Next {
		batches, err := a.batchesAt(ctx, c, a.Last.LastOffset())
		if err != nil && !isLost(err) {
			return nil, err
		}
		c.whole = err == nil
		u.cloned = u.cloned || c.whole && !slices.ContainsFunc(batches, func(b record.Batch) bool { return bytes.HasPrefix(b, a.Last) })
	}
	return u, nil
}
