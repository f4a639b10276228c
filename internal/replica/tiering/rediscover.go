package tiering

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const (
	// rediscoveryLife is how long the result of a listing is used. Restored objects are found after that.
	rediscoveryLife = time.Minute
	segmentOverhead = 64 // bytes of a cached remote.Segment
)

type rediscoveryKey struct {
	prefix string
	run    remote.Run
}

// A rediscovery is a runList that a listing has completed as far as possible. It never changes.
type rediscovery struct {
	*runList
	at time.Time
}

// completed adds the segments that a listing of the store finds. The newest index of the partition's own
// history usually names all the others.
func (o objects) completed(ctx context.Context, l *runList) (*runList, error) {
	key, h := rediscoveryKey{o.prefix, l.run}, o.history()
	if known, ok := o.rediscovered.Get(key); ok && time.Since(known.at) < rediscoveryLife {
		return known.runList, nil
	}
	all, err := o.list(ctx, h.EndBefore(l.run), l.next)
	if err != nil {
		return nil, err
	}
	j := judge{objects: o, History: h, byBase: make(map[int64][]listed), contested: make(map[remote.Name]bool)}
	all = slices.DeleteFunc(all, func(u listed) bool { return h.Unfinished(u.Name) }) // they may be deleted at any time
	for _, u := range all {
		j.byBase[u.Base] = append(j.byBase[u.Base], u)
	}
	for _, u := range slices.Backward(all) {
		if l.complete() || u.Base >= l.next {
			continue
		}
		c, err := o.describe(ctx, u)
		// An interrupted deletion leaves an index without its data, which must still be deleted.
		own := c != nil && (c.whole || h.Obsolete(c.Extent)) && l.floor < c.Next && c.Next <= l.next
		if own && !h.Signed(c.Segment) {
			own, err = j.acceptsUnsigned(ctx, c)
		}
		if err != nil {
			return nil, err
		}
		if own {
			if c.MaxTimestamp < 0 {
				c.MaxTimestamp = l.run.MaxTimestamp
			}
			l.prepend(append(c.index.Earlier, c.Segment)...)
		}
	}
	o.rediscovered.Remove(key)
	o.rediscovered.Add(key, rediscovery{l, time.Now()}, indexOverhead+segmentOverhead*int64(len(l.found)))
	return l, nil
}

// A judge decides about uploads from before feature level 7, whose names prove nothing.
type judge struct {
	objects
	remote.History
	byBase    map[int64][]listed
	contested map[remote.Name]bool // the results of hasRival
}

// acceptsUnsigned requires the partition's leader epoch, which differs after a recovery. A clone can have
// the same epochs, so no other upload may compete with the candidate or with those that it lists.
func (j judge) acceptsUnsigned(ctx context.Context, c *candidate) (bool, error) {
	if !j.MayBeUnsigned(c.Next) {
		return false, nil
	}
	for _, seg := range append(c.index.Earlier, c.Segment) {
		if rival, err := j.hasRival(ctx, seg); rival || err != nil {
			return false, err
		}
	}
	if n := len(c.index.Earlier); n > 0 { // the previous index confirms the list
		previous, err := j.loadIndex(ctx, c.index.Earlier[n-1])
		if err != nil && !isLost(err) {
			return false, err
		}
		agrees := err == nil && slices.Equal(from(previous.Earlier, c.index.Earlier[0].Base), c.index.Earlier[:n-1])
		if !agrees && !errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
	}
	want := j.EpochAt(c.Next - 1)
	if want < 0 { // the epochs below the log start are forgotten, and those records are never served
		return j.Obsolete(c.Extent), nil
	}
	epoch, err := j.lastEpoch(ctx, c)
	return epoch == want, err
}

// hasRival reports whether another upload at a segment's offset may be the right one, and have other records.
func (j judge) hasRival(ctx context.Context, seg remote.Segment) (rival bool, err error) {
	rival, known := j.contested[seg.Name]
	for _, u := range j.byBase[seg.Base] {
		if !known && !rival && u.Name != seg.Name {
			if rival, err = j.competes(ctx, u, seg); err != nil {
				return false, err
			}
		}
	}
	j.contested[seg.Name] = rival
	return rival, nil
}

func (j judge) competes(ctx context.Context, u listed, seg remote.Segment) (bool, error) {
	other, err := j.describe(ctx, u)
	if other == nil {
		return true, err
	}
	if index, err := j.loadIndex(ctx, seg); err != nil && !isLost(err) || other.sameRecords(&candidate{index: index}) {
		return false, err
	}
	epoch, err := j.lastEpoch(ctx, other)
	want := j.EpochAt(other.Next - 1)
	return epoch < 0 || want < 0 || epoch == want, err
}
