package raftnet

import (
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// rester is a leader with two pipelines. The follower of spare has just answered for an
// entry that was committed already; that of other never answers, so that it never rests.
type rester struct {
	*testing.T
	leader       *Transport
	spare, other raft.AppendPipeline
	committed    atomic.Uint64
	forbidden    atomic.Bool
}

func newRester(t *testing.T, longest time.Duration) *rester {
	_, _, b, ta, tb := pair(t, nil)
	respond(t, tb, nil)
	openGroup(t, b, replica(2, 2))
	r := &rester{T: t, leader: ta}
	r.committed.Store(math.MaxUint64)
	ta.rests.longest = longest
	ta.SetCommitted(r.committed.Load)
	ta.SetMayRest(func() bool { return !r.forbidden.Load() })
	r.spare, r.other = openPipeline(t, ta, replica(1, 2)), openPipeline(t, ta, replica(2, 2))
	r.await("the first request", r.send(r.spare, entries(0, 1, 10)))
	<-r.spare.Consumer()
	return r
}

// send returns what is closed when raft could send the next request.
func (r *rester) send(p raft.AppendPipeline, args *raft.AppendEntriesRequest) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if _, err := p.AppendEntries(args, new(raft.AppendEntriesResponse)); err != nil {
			r.Error(err)
		}
	}()
	return done
}

func (r *rester) await(what string, done <-chan struct{}) {
	r.Helper()
	within(r, 10*time.Second, what, func() { <-done })
}

// rests says whether a pipeline rests, and was not told to end that.
func (r *rester) rests() bool {
	s := &r.leader.rests
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.resting) == 1 && len(s.resting[0].over) == 0
}

func TestRestEnds(t *testing.T) {
	for name, end := range map[string]func(*rester){
		"entries gather": func(r *rester) { r.await("others", r.send(r.other, entries(1, 1+restEntries, smallEntry/100))) },
		"bytes gather":   func(r *rester) { r.await("others", r.send(r.other, entries(2, 1, restBytes))) },
		"others are sent one request after the other": func(r *rester) {
			id, addr := serverOf(replica(1, 2))
			if err := r.leader.AppendEntries(id, addr, entries(2, restEntries, 10), new(raft.AppendEntriesResponse)); err != nil {
				r.Error(err)
			}
		},
		"a commit is overdue": func(r *rester) {
			r.committed.Store(2)
			r.leader.NoteStored(3)
		},
		"the commit after a timely one is overdue": func(r *rester) {
			r.committed.Store(3)
			r.leader.NoteStored(3)
			r.leader.NoteStored(4)
			r.leader.NoteCommitted(3)
		},
		"the commit after an unannounced one is overdue": func(r *rester) {
			r.committed.Store(3)
			r.leader.NoteStored(3)
			r.leader.NoteStored(4)
		},
		"hurry":      func(r *rester) { r.leader.Hurry() },
		"term ends":  func(r *rester) { r.leader.Interrupt() },
		"it is shut": func(r *rester) { r.spare.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRester(t, time.Hour)
			done := r.send(r.spare, entries(1, 1, 10))
			<-r.spare.Consumer() // what it has is sent before it rests
			waitFor(t, "a rest", r.rests)
			end(r)
			r.await("the rest's end", done)
		})
	}
}

func TestRestOutlastsFewEntries(t *testing.T) {
	r := newRester(t, time.Hour)
	done := r.send(r.spare, entries(1, 1, 10))
	waitFor(t, "a rest", r.rests)
	r.await("others", r.send(r.other, entries(1, restEntries, 10)))
	if !r.rests() {
		t.Error("it rests no more")
	}
	r.leader.Hurry()
	r.await("the rest's end", done)
}

func TestRestOutlastsTimelyCommits(t *testing.T) {
	r := newRester(t, time.Hour)
	done := r.send(r.spare, entries(1, 1, 10))
	waitFor(t, "a rest", r.rests)
	r.leader.NoteStored(3) // as of a barrier, whose commit is not announced
	waitFor(t, "the end of the watch", func() bool {
		r.leader.rests.mu.Lock()
		defer r.leader.rests.mu.Unlock()
		return r.leader.rests.watch.watched == 0
	})
	if !r.rests() {
		t.Error("it rests no more")
	}
	r.leader.Hurry()
	r.await("the rest's end", done)
}

// The follower gets the overdue entry together with one that was committed without it.
func TestNoRestAfterAnOverdueCommit(t *testing.T) {
	r := newRester(t, time.Hour)
	done := r.send(r.spare, entries(1, 1, 10))
	<-r.spare.Consumer()
	waitFor(t, "a rest", r.rests)
	r.committed.Store(3)
	r.leader.NoteStored(4)
	r.await("the rest's end", done)
	r.await("the request with entries 3 and 4", r.send(r.spare, entries(2, 2, 10)))
}

func TestEntryBeforeARestIsTimed(t *testing.T) {
	r := newRester(t, time.Hour)
	r.committed.Store(2)
	r.leader.NoteStored(3)
	r.await("the rest's end", r.send(r.spare, entries(1, 1, 10)))
}

func TestOverdueAfterTwiceTheUsualTime(t *testing.T) {
	for usual, want := range map[time.Duration]time.Duration{0: minOverdue, 3 * time.Millisecond: 6 * time.Millisecond, time.Second: maxOverdue} {
		synctest.Test(t, func(t *testing.T) {
			leader, resting := new(Transport), &rest{over: make(chan struct{}, 1)}
			leader.SetCommitted(func() uint64 { return 0 })
			leader.rests.resting, leader.rests.watch.usual = []*rest{resting}, usual
			stored := time.Now()
			leader.NoteStored(1)
			if <-resting.over; time.Since(stored) != want {
				t.Errorf("with commits of %v, the rest ended after %v, want %v", usual, time.Since(stored), want)
			}
		})
	}
}

func TestRestEndsInTime(t *testing.T) {
	r := newRester(t, restTime)
	for i := range uint64(3) {
		r.await("the rest's end", r.send(r.spare, entries(1+2*i, 2, 10)))
	}
}

// TestNoRest has rests of an hour: none may begin, or last.
func TestNoRest(t *testing.T) {
	for name, request := range map[string]func(*rester) *raft.AppendEntriesRequest{
		"its answer is needed": func(r *rester) *raft.AppendEntriesRequest {
			r.committed.Store(1)
			return entries(1, 1, 10)
		},
		"forbidden": func(r *rester) *raft.AppendEntriesRequest {
			r.forbidden.Store(true)
			return entries(1, 1, 10)
		},
		"it is behind": func(r *rester) *raft.AppendEntriesRequest {
			r.await("others", r.send(r.other, entries(1, 1+restEntries, 10)))
			return entries(1, 1, 10)
		},
		"the group is quiet": func(r *rester) *raft.AppendEntriesRequest {
			r.spare.(*pipeline).rest.sent = time.Now().Add(-time.Hour)
			return entries(1, 1, 10)
		},
		"large entries": func(*rester) *raft.AppendEntriesRequest { return entries(1, 1, smallEntry+1) },
		"no entries":    func(*rester) *raft.AppendEntriesRequest { return entries(1, 0, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRester(t, time.Hour)
			r.await("the request", r.send(r.spare, request(r)))
		})
	}
}
