package transactions

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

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

// errOf keeps only the error of a request.
func errOf[T any](_ T, err error) error { return err }

func (w *world) want(want error, errs ...error) {
	w.Helper()
	for i, err := range errs {
		if !errors.Is(err, want) {
			w.Errorf("request %d: got %v, want %v", i, err, want)
		}
	}
}

func TestRefusedWriteIsForgotten(t *testing.T) {
	inWorld(t, func(w *world) {
		ctx, p := w.Context(), must(w.initAs("id", txn.Nobody))
		must(w.enlist(p, left))
		w.commitDelay.Store(int64(10 * time.Second))
		go func() { w.want(kerr.NotCoordinator, errOf(w.c.Init(ctx, "other", txn.Nobody, time.Minute))) }()
		synctest.Wait()
		began := time.Now()
		w.refuses.Store(true)
		w.want(kerr.NotCoordinator, errOf(w.c.End(ctx, Ending{ID: "id", Producer: p, Commit: true})))
		w.refuses.Store(false)
		w.want(kerr.NotCoordinator, errOf(w.c.Init(ctx, "late", txn.Nobody, time.Minute)))
		if s := w.state("id"); s.Phase != txn.Ongoing || len(w.markers) > 0 || w.state("late").Known() || time.Since(began) < 10*time.Second {
			w.Errorf("after %v: %+v with the markers %v", time.Since(began), s, w.markers)
		}

		w.refuses.Store(true)
		time.Sleep(time.Minute) // the timeout cannot be stored, nor the log read
		w.want(kerr.CoordinatorLoadInProgress, errOf(w.c.Describe(ctx, "id")))
		w.stop()
		w.want(kerr.NotCoordinator, errOf(w.c.Describe(ctx, "id")))
	})
}

func TestDeposedCoordinatorOnlyEnlists(t *testing.T) {
	inWorld(t, func(w *world) {
		ctx, p := w.Context(), must(w.initAs("id", txn.Nobody))
		verify := func(at txn.Partition) error {
			return errOf(w.c.Enlist(ctx, Enlistment{ID: []byte("id"), Producer: p, Partitions: []txn.Partition{at}}))
		}
		must(w.enlist(p, left))
		w.want(kerr.TransactionAbortable, verify(right))
		w.term++
		w.want(kerr.NotCoordinator, verify(right), w.c.Add(ctx, "id", p, []txn.Partition{left}, 0),
			errOf(w.c.Describe(ctx, "id")), errOf(w.c.List(ctx, txn.State.Known)), errOf(w.c.Hold(ctx, txn.Hold{})))
		w.want(nil, verify(left))
	})
}

func TestUncommittedStateIsNotShown(t *testing.T) {
	inWorld(t, func(w *world) {
		w.commitDelay.Store(int64(time.Second))
		ctx, cancel := context.WithTimeout(w.Context(), time.Second/2)
		defer cancel()
		w.want(kerr.CoordinatorNotAvailable, errOf(w.c.Init(ctx, "id", txn.Nobody, time.Minute)), errOf(w.c.List(ctx, txn.State.Known)))
		if _, err := w.c.Init(ctx, "gone", txn.Nobody, time.Minute); err == nil || w.state("gone").Known() {
			w.Errorf("an id was stored for a client that had left: %v", err)
		}
	})
}

func TestRequestsWaitForMarkers(t *testing.T) {
	inWorld(t, func(w *world) {
		ctx, p := w.Context(), must(w.initAs("id", txn.Nobody))
		add := func() error { return w.c.Add(ctx, "id", p, []txn.Partition{left}, 0) }
		end := func(markers time.Duration, commit bool) error {
			w.slow = markers
			return errOf(w.finish(p, commit, false))
		}
		hold := func(lease time.Duration) error { return errOf(w.c.Hold(ctx, txn.Hold{Lease: lease})) }
		if w.want(nil, add(), end(markerPatience/2, true)); w.state("id").Active() {
			w.Error("the commit has not waited for its markers")
		}
		w.want(nil, add(), end(requestPatience, true), add(), end(3*requestPatience, true))
		w.want(kerr.ConcurrentTransactions, add(), hold(maxLease))
		w.want(nil, hold(0), add())

		// A hold ignores aborts, and the lease of a released one ends no other.
		quiet := must(w.c.Hold(ctx, txn.Hold{Lease: maxLease}))
		w.want(nil, end(8*time.Second, false), hold(time.Millisecond))
		must(w.enlist(p, left))
		w.want(kerr.ConcurrentTransactions, errOf(w.c.End(ctx, Ending{ID: "id", Producer: p, Commit: true})))
		if w.slow = 0; quiet.Commits != 3 {
			w.Errorf("got %+v after 3 commits", quiet)
		}
		time.AfterFunc(time.Millisecond, func() { w.want(nil, hold(0)) })
		soon, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		w.want(nil, errOf(w.c.End(soon, Ending{ID: "id", Producer: p, Commit: true})))
	})
}

func TestOpenTransactionOutlastsExpiryAndElections(t *testing.T) {
	inWorld(t, func(w *world) {
		w.expiration.Store(int64(time.Second))
		must(w.enlist(must(w.initAs("id", txn.Nobody)), left, right))
		w.elect()
		time.Sleep(59 * time.Second)
		w.elect()
		s := w.state("id")
		if time.Sleep(2 * time.Second); s.Phase != txn.Ongoing {
			w.Errorf("before the timeout: %+v", s)
		}
		w.wantOutcome(s.Number, false)
	})
}

func TestLargestTransactionFitsTheLog(t *testing.T) {
	for perTopic, least := range map[int]int{1: 25, 1000: 900} {
		inWorld(t, func(w *world) {
			p, n := must(w.initAs("id", txn.Nobody)), 0
			for ; n < 2000; n++ {
				name := fmt.Sprintf("%050d", n/perTopic)
				if errOf(w.enlist(p, txn.Partition{Topic: name, TopicID: name, Index: int32(n)})) != nil {
					break
				}
			}
			if size := len(w.batches[len(w.batches)-1]); n < least || size > w.MaxBatch() {
				w.Errorf("%d partitions in %d bytes", n, size)
			}
			w.want(nil, errOf(w.finish(p, true, true)))
		})
	}
}

func TestErrorsReachOtherNodes(t *testing.T) {
	for err, want := range map[error]error{nil: nil, fmt.Errorf("why: %w", kerr.ProducerFenced): kerr.ProducerFenced, context.Canceled: kerr.CoordinatorNotAvailable} {
		var a answer
		if a.fail(err); !errors.Is(a.err(), want) || fmt.Sprint(a.err()) != fmt.Sprint(err) {
			t.Errorf("%v became %+v", err, a)
		}
	}
}
