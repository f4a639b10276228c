package partition

import (
	"fmt"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// cachedRuns is how many runs of aborted transactions stay in memory for lagging readers.
const cachedRuns = 4

// abortReader lists aborted transactions from a txnstate.AbortIndex and the markers in the log.
type abortReader struct {
	mu    sync.Mutex
	cache []readRun // the most recently read run is last
}

// readRun has the transactions of a run whose markers are at floor or above.
type readRun struct {
	run   txnstate.AbortRun
	life  int64
	floor int64
	all   []record.Aborted
}

// between lists the aborted transactions that have a batch or their marker in [from, to), without
// those that compaction has removed. from is at the log start or above.
func (r *abortReader) between(log *seglog.Log, x txnstate.AbortIndex, from, to int64) (found []record.Aborted, err error) {
	if x.Last() < from {
		return nil, nil
	}
	from = max(from, log.Compacted().UpTo)
	x = x.From(from)
	add := func(all []record.Aborted) {
		for _, a := range txnstate.MarkersFrom(all, from) {
			if a.First < to {
				found = append(found, a)
			}
		}
	}
	for _, run := range x.Runs {
		if run.First >= to {
			continue
		}
		all, err := r.read(log, run, max(from, run.Oldest))
		if err != nil {
			return nil, err
		}
		add(all)
	}
	add(x.Recent)
	return found, nil
}

// read follows the links from a run's newest marker down to floor.
func (r *abortReader) read(log *seglog.Log, run txnstate.AbortRun, floor int64) (all []record.Aborted, err error) {
	life := log.Life()
	r.mu.Lock()
	i := slices.IndexFunc(r.cache, func(c readRun) bool { return c.run == run && c.life == life && c.floor <= floor })
	if i >= 0 {
		all = r.cache[i].all
	}
	r.mu.Unlock()
	if i >= 0 {
		return all, nil
	}
	for at := run.Newest; at >= floor; {
		m, err := readAbortMarker(log, at)
		if err != nil {
			return nil, err
		}
		all, at = append(all, record.Aborted{ProducerID: m.ProducerID, First: m.Link.First, Marker: at}), m.Link.Previous
	}
	slices.Reverse(all)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cache = append(slices.Clone(r.cache[max(len(r.cache)+1-cachedRuns, 0):]), readRun{run, life, floor, all})
	return all, nil
}

func readAbortMarker(log *seglog.Log, offset int64) (m record.Marker, err error) {
	data, err := log.Read(offset, 0, true, offset+1)
	if err != nil {
		return m, err
	}
	defer data.Release()
	ok := false
	if b, _, err := record.NextBatch(slices.Concat(data.Bytes()...)); err == nil && b.BaseOffset() == offset {
		m, ok = b.Marker()
	}
	if !ok || m.Link == nil || m.Link.Previous >= offset {
		return m, fmt.Errorf("%w: offset %d holds no abort marker", ErrStorage, offset)
	}
	return m, nil
}
