package kafka

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// A fetch that waits holds its session, so its wait must run even if the connection has ended meanwhile.
func TestDelegatedWorkRunsOnceAlsoAfterClose(t *testing.T) {
	q := newQueue(2, 100, nil)
	runs := 0
	expect.That(q.reserve(t.Context(), 1, nil), q.delegate(func() { runs++ })).Is(t, true, true)
	q.close()
	_, more := q.take(nil, writeStep)
	expect.That(more, runs).Is(t, false, 1)
	_, more = q.take(nil, writeStep)
	expect.That(more, runs, q.delegate(func() {})).Is(t, false, 1, false)
}

// The writer may be stuck in an earlier response, or have to send one while the fetch waits.
func TestNothingIsDelegatedAfterAnotherRequest(t *testing.T) {
	q := newQueue(2, 100, nil)
	q.count = 2
	expect.That(q.delegate(func() {})).Is(t, false)
}
