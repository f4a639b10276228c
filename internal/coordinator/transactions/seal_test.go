package transactions

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestVeto(t *testing.T) {
	for _, bump := range []bool{false, true} {
		inWorld(t, func(w *world) {
			p := must(w.initAs("id", txn.Nobody))
			vetoed := must(w.enlist(p, left))
			w.want(nil, w.c.veto(w.Context(), veto{[]byte("id"), vetoed}))
			w.elect()
			must(w.enlist(p, right))
			w.want(kerr.TransactionAbortable, errOf(w.finish(p, true, bump)))
			p = must(w.finish(p, false, bump))

			next := must(w.enlist(p, left, right))
			w.want(nil, w.c.veto(w.Context(), veto{[]byte("id"), vetoed})) // delayed
			must(w.finish(p, true, bump))
			w.wantOutcome(vetoed, false)
			w.wantOutcome(next, true)
		})
	}
}

func TestAbortForSeal(t *testing.T) {
	inWorld(t, func(w *world) {
		p := must(w.initAs("id", txn.Nobody))
		open := []partition.Transaction{{ProducerID: p.ID, Epoch: p.Epoch, Number: must(w.enlist(p, left, right))}}
		w.c.abort(open)
		w.want(kerr.TransactionAbortable, errOf(w.finish(p, true, true)))
		p = must(w.finish(p, false, true))

		next := must(w.enlist(p, left, right))
		w.c.abort(open) // delayed
		must(w.finish(p, true, true))
		w.wantOutcome(open[0].Number, false)
		w.wantOutcome(next, true)
	})
}
