package transactions

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func (w *world) electWithBudget(size int64) {
	w.budget = budget.New("transactions", "--flag", size, slog.New(slog.DiscardHandler), nil)
	w.elect()
}

// transact initializes an id, and runs the first steps of a transaction.
func (w *world) transact(id string, steps int) error {
	p, err := w.c.Init(w.Context(), id, txn.Nobody, time.Minute)
	if err == nil && steps > 0 {
		err = w.c.Add(w.Context(), id, p, []txn.Partition{left, right}, 1)
	}
	if err == nil && steps > 1 {
		_, err = w.c.End(w.Context(), Ending{ID: id, Producer: p, Commit: true, Connection: 1})
	}
	return err
}

func TestBudgetRefusesOnlyNewIDs(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, size := range []int64{10_000, 1000} { // the second is below what is stored
			w.electWithBudget(size)
			var err error
			for i := 0; i < 100 && err == nil; i++ {
				err = w.transact(fmt.Sprint(i), 0)
			}
			if !errors.Is(err, budget.ErrExceeded) || !errors.Is(err, kerr.PolicyViolation) {
				w.Fatalf("a new id: %v", err)
			}
			if err := w.transact("0", 2); err != nil {
				w.Fatalf("an existing id: %v", err)
			}
		}
		time.Sleep(25 * time.Hour)
		if err := w.transact("new", 2); err != nil {
			w.Fatalf("after the others have expired: %v", err)
		}
	})
}

func TestBudgetDoesNotDrift(t *testing.T) {
	inWorld(t, func(w *world) {
		w.electWithBudget(5000)
		r := rand.New(rand.NewPCG(testseed.For(t), 0))
		for step := range 1000 {
			switch r.IntN(20) {
			case 0:
				w.elect()
			case 1:
				time.Sleep(time.Duration(r.IntN(20)) * time.Hour)
			default:
				_ = w.transact(fmt.Sprint(r.IntN(20)), r.IntN(3)) // refusals are part of the test
			}
			time.Sleep(time.Second)
			synctest.Wait()
			var want int64
			s := w.c.session
			s.mu.Lock()
			for id, e := range s.ids {
				want += sizeOf(id, e.State)
			}
			s.mu.Unlock()
			if got := w.budget.Used(); got != want {
				w.Fatalf("step %d: %d bytes are counted, and the ids have %d", step, got, want)
			}
		}
	})
}

func TestSmallTransactionsHaveTheLastReserve(t *testing.T) {
	inWorld(t, func(w *world) {
		w.electWithBudget(50_000)
		p, many := must(w.initAs("id", txn.Nobody)), make([]txn.Partition, smallTransaction+1)
		for i := range many {
			many[i].Index = int32(i)
		}
		w.budget.Add(50_000 - w.budget.Used())
		w.want(budget.ErrExceeded, errOf(w.enlist(p, many...)), errOf(w.initAs("new", txn.Nobody)))
		w.want(nil, errOf(w.enlist(p, many[1:]...)))
	})
}
