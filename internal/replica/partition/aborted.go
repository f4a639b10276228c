package partition

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	// runLength is how many aborted transactions are summarized at once.
	runLength = 256
	// maxRuns bounds a manifest. Beyond it, neighbouring runs are merged.
	maxRuns = 1024
	// cachedRuns are kept in memory for readers that catch up.
	cachedRuns = 4
)

// abortIndex lists a partition's aborted transactions in the order of their markers. It has the
// newest itself, and reads the others from the markers, which are linked (record.AbortLink). A
// copy of an index never changes.
type abortIndex struct {
	Runs   []abortRun       `json:"runs,omitempty"`
	Recent []record.Aborted `json:"recent,omitempty"`
}

// abortRun summarizes consecutive aborted transactions.
type abortRun struct {
	First  int64 `json:"first"`  // the lowest offset of any
	Oldest int64 `json:"oldest"` // offset of a marker
	Newest int64 `json:"newest"` // offset of a marker
	Count  int64 `json:"count"`
}

func (r abortRun) join(next abortRun) abortRun {
	return abortRun{min(r.First, next.First), r.Oldest, next.Newest, r.Count + next.Count}
}

// last returns the offset of the newest marker, or -1.
func (x abortIndex) last() int64 {
	switch {
	case len(x.Recent) > 0:
		return x.Recent[len(x.Recent)-1].Marker
	case len(x.Runs) > 0:
		return x.Runs[len(x.Runs)-1].Newest
	}
	return -1
}

// with adds a transaction. Call it on the newest copy only.
func (x abortIndex) with(a record.Aborted) abortIndex {
	if x.Recent = append(x.Recent, a); len(x.Recent) < 2*runLength {
		return x
	}
	run := abortRun{math.MaxInt64, x.Recent[0].Marker, x.Recent[runLength-1].Marker, runLength}
	for _, old := range x.Recent[:runLength] {
		run.First = min(run.First, old.First)
	}
	x.Runs, x.Recent = append(x.Runs, run), slices.Clone(x.Recent[runLength:])
	if len(x.Runs) > maxRuns {
		x.Runs = mergeShortest(x.Runs)
	}
	return x
}

func mergeShortest(runs []abortRun) []abortRun {
	at := 0
	for i := range len(runs) - 1 {
		if runs[i].Count+runs[i+1].Count < runs[at].Count+runs[at+1].Count {
			at = i
		}
	}
	return slices.Concat(runs[:at], []abortRun{runs[at].join(runs[at+1])}, runs[at+2:])
}

// from leaves out what lies wholly below an offset.
func (x abortIndex) from(offset int64) abortIndex {
	return abortIndex{
		Runs:   x.Runs[sort.Search(len(x.Runs), func(i int) bool { return x.Runs[i].Newest >= offset }):],
		Recent: markersFrom(x.Recent, offset),
	}
}

func markersFrom(all []record.Aborted, offset int64) []record.Aborted {
	return all[sort.Search(len(all), func(i int) bool { return all[i].Marker >= offset }):]
}

// abortReader answers from an abortIndex and its log.
type abortReader struct {
	mu    sync.Mutex
	cache []readRun // the most recently read is last
}

// readRun has the transactions of a run whose markers are at floor or above.
type readRun struct {
	run   abortRun
	floor int64
	all   []record.Aborted
}

// between lists the aborted transactions that have a batch or their marker in [from, to), without
// those that compaction has removed. from is at the log start or above.
func (r *abortReader) between(log *seglog.Log, x abortIndex, from, to int64) (found []record.Aborted, err error) {
	if x.last() < from {
		return nil, nil
	}
	from = max(from, log.Compacted().UpTo)
	x = x.from(from)
	add := func(all []record.Aborted) {
		for _, a := range markersFrom(all, from) {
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
func (r *abortReader) read(log *seglog.Log, run abortRun, floor int64) (all []record.Aborted, err error) {
	r.mu.Lock()
	i := slices.IndexFunc(r.cache, func(c readRun) bool { return c.run == run && c.floor <= floor })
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
	r.cache = append(slices.Clone(r.cache[max(len(r.cache)+1-cachedRuns, 0):]), readRun{run, floor, all})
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
