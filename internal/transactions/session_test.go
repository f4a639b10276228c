package transactions

import (
	"testing"
	"testing/synctest"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

func TestMarkersWaitForTheDecision(t *testing.T) {
	inWorld(t, func(w *world) {
		p := must(w.initAs("id", txn.Nobody))
		number := must(w.enlist(p, left, right))
		ended := make(chan txn.Producer)
		go func() { ended <- must(w.finish(p, true, true)) }()
		synctest.Wait() // the decision is appended, and commits only when time passes
		w.mu.Lock()
		if len(w.markers) > 0 {
			w.Errorf("markers of an uncommitted decision: %+v", w.markers)
		}
		w.mu.Unlock()
		<-ended
		w.wantOutcome(number, true)
	})
}
