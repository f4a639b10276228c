package txnstate

import (
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
)

func TestAbortIndexIsBounded(t *testing.T) {
	var x AbortIndex
	const n = (maxRuns + 50) * RunLength
	for i := range int64(n) {
		x = x.with(record.Aborted{First: 2 * i, Marker: 2*i + 1})
	}
	next := int64(0)
	for _, run := range x.Runs {
		if run.First != next || run.Oldest != next+1 || run.Newest != next+2*run.Count-1 {
			t.Fatalf("%+v, want it to begin at %d", run, next)
		}
		next = run.Newest + 1
	}
	if len(x.Runs) != maxRuns || x.Recent[0].First != next || x.Last() != 2*n-1 {
		t.Errorf("%d runs, then %+v", len(x.Runs), x.Recent[0])
	}
}
