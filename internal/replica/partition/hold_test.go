package partition

import (
	"context"
	"testing"
	"testing/synctest"
)

// TestHold: nothing is taken from the queue while it is held, hold waits for what
// is in flight, and release lets the queue go on.
func TestHold(t *testing.T) {
	p, q := queueOnly()
	q.pushLocked(p, pending{Write: Write{Batch: []byte("a")}})
	q.pushLocked(p, pending{Write: Write{Batch: make([]byte, maxEntryBytes)}})
	if n := len(takeBatches(q)); n != 1 {
		t.Fatalf("took %d batches, want the first", n)
	}
	held := make(chan func())
	go func() { held <- q.hold(t.Context()) }()
	select {
	case <-held:
		t.Fatal("hold did not wait for the entry in flight")
	case <-q.ready:
		t.Fatal("the proposer was woken while an entry is in flight")
	default:
	}
	q.entryDone()
	release := <-held
	if n := len(takeBatches(q)); n > 0 {
		t.Fatalf("took %d batches while the queue is held", n)
	}
	release()
	<-q.ready
	if n := len(takeBatches(q)); n != 1 {
		t.Fatalf("took %d batches after the release, want the second", n)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	q.hold(ended)() // returns although an entry is in flight
}

// TestRefusedLeavesRoom: writes refused at the end of a term no longer count towards ErrBusy.
func TestRefusedLeavesRoom(t *testing.T) {
	p, q := queueOnly()
	q.accept(true)
	p.Append(Write{Batch: batchOf(t, 1)}, func(AppendResult) {})
	q.accept(false)
	if p.appender.queued != 0 || q.queued != 0 {
		t.Errorf("%d bytes wait in an empty queue", p.appender.queued)
	}
}

func TestHoldWaitsForEveryEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, q := queueOnly()
		for range 2 {
			q.inFlight = 2
			held := make(chan func(), 2)
			for range 2 {
				go func() { held <- q.hold(t.Context()) }()
			}
			for range 2 {
				synctest.Wait()
				expect{t}.prints(0)(len(held))
				q.entryDone()
			}
			(<-held)()
			(<-held)()
			expect{t}.prints(true)(drain(q.ready))
		}
	})
}
