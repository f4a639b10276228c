package txnstate

import (
	"math"
	"slices"
	"sort"

	"github.com/raftsman/raftsman/internal/model/record"
)

const (
	// RunLength is how many aborted transactions are summarized at once.
	RunLength = 256
	// maxRuns bounds the runs in a manifest. Beyond it, neighbouring runs are merged.
	maxRuns = 1024
)

// AbortIndex lists a partition's aborted transactions in the order of their markers. It holds the
// newest ones, and summaries of the others, which are read from the log by following the markers'
// links (record.AbortLink). A copy of an index never changes.
type AbortIndex struct {
	Runs   []AbortRun       `json:"runs,omitempty"`
	Recent []record.Aborted `json:"recent,omitempty"`
}

// AbortRun summarizes consecutive aborted transactions.
type AbortRun struct {
	First  int64 `json:"first"`  // lowest offset of any batch in these transactions
	Oldest int64 `json:"oldest"` // offset of the run's first marker
	Newest int64 `json:"newest"` // offset of the run's last marker
	Count  int64 `json:"count"`
}

func (r AbortRun) join(next AbortRun) AbortRun {
	return AbortRun{min(r.First, next.First), r.Oldest, next.Newest, r.Count + next.Count}
}

// Last returns the offset of the newest marker, or -1.
func (x AbortIndex) Last() int64 {
	switch {
	case len(x.Recent) > 0:
		return x.Recent[len(x.Recent)-1].Marker
	case len(x.Runs) > 0:
		return x.Runs[len(x.Runs)-1].Newest
	}
	return -1
}

// with adds a transaction. Call it on the newest copy only.
func (x AbortIndex) with(a record.Aborted) AbortIndex {
	if x.Recent = append(x.Recent, a); len(x.Recent) < 2*RunLength {
		return x
	}
	run := AbortRun{math.MaxInt64, x.Recent[0].Marker, x.Recent[RunLength-1].Marker, RunLength}
	for _, old := range x.Recent[:RunLength] {
		run.First = min(run.First, old.First)
	}
	x.Runs, x.Recent = append(x.Runs, run), slices.Clone(x.Recent[RunLength:])
	if len(x.Runs) > maxRuns {
		x.Runs = mergeShortest(x.Runs)
	}
	return x
}

func mergeShortest(runs []AbortRun) []AbortRun {
	at := 0
	for i := range len(runs) - 1 {
		if runs[i].Count+runs[i+1].Count < runs[at].Count+runs[at+1].Count {
			at = i
		}
	}
	return slices.Concat(runs[:at], []AbortRun{runs[at].join(runs[at+1])}, runs[at+2:])
}

// From returns the index without the runs and transactions that lie wholly below an offset.
func (x AbortIndex) From(offset int64) AbortIndex {
	return AbortIndex{
		Runs:   x.Runs[sort.Search(len(x.Runs), func(i int) bool { return x.Runs[i].Newest >= offset }):],
		Recent: MarkersFrom(x.Recent, offset),
	}
}

// MarkersFrom returns the transactions of an ordered list whose markers are at offset or later.
func MarkersFrom(all []record.Aborted, offset int64) []record.Aborted {
	return all[sort.Search(len(all), func(i int) bool { return all[i].Marker >= offset }):]
}
