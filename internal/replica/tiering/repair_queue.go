package tiering

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// A repair is a lost segment or gap that waits to be uploaded again.
type repair struct {
	lost   remote.Segment
	cause  error
	result chan error // gets the first failure, or nil at the end
	done   int64      // the offsets below it are replaced; it belongs to the uploading job
}

func (r *repair) report(err error) {
	select {
	case r.result <- err:
	default:
	}
}

// repairQueue has the repairs of the partitions that this node leads, each ordered by offset.
type repairQueue struct {
	mu  sync.Mutex
	all map[partition.Tier][]*repair
}

func (q *repairQueue) add(t partition.Tier, lost remote.Segment, cause error) *repair {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.all == nil {
		q.all = make(map[partition.Tier][]*repair)
	}
	r := &repair{lost: lost, cause: cause, result: make(chan error, 1), done: lost.Base}
	at, _ := slices.BinarySearchFunc(q.all[t], lost.Base, func(r *repair, base int64) int { return cmp.Compare(r.lost.Base, base) })
	q.all[t] = slices.Insert(q.all[t], at, r)
	return r
}

// next returns a partition's first repair, or nil.
func (q *repairQueue) next(t partition.Tier) *repair {
	q.mu.Lock()
	defer q.mu.Unlock()
	if all := q.all[t]; len(all) > 0 {
		return all[0]
	}
	return nil
}

// first returns the offset from which nothing may be evicted, and why.
func (q *repairQueue) first(t partition.Tier) (int64, error) {
	if r := q.next(t); r != nil {
		return r.lost.Base, fmt.Errorf("the records from offset %d on stay on the nodes until they are uploaded again: %w", r.lost.Base, r.cause)
	}
	return math.MaxInt64, nil
}

// fail reports a failure that will be retried.
func (q *repairQueue) fail(t partition.Tier, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range q.all[t] {
		r.report(err)
	}
}

// end removes a repair and its repeats, or with nil all those of the partition.
func (q *repairQueue) end(t partition.Tier, ended *repair, result error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	left := slices.DeleteFunc(q.all[t], func(r *repair) bool {
		ends := ended == nil || r.lost == ended.lost
		if ends {
			r.report(result)
		}
		return ends
	})
	if delete(q.all, t); len(left) > 0 {
		q.all[t] = left
	}
}
