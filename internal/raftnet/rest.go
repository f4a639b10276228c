package raftnet

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// An entry is committed when a majority has it, so the answer of the slowest follower is
// one that nobody waits for. Yet it costs as much as the others: a message each way, an
// fsync, and raft's goroutines woken on both nodes. While a group has small entries in
// quick succession, such a follower is sent several at a time: its pipeline rests after a
// request, raft's triggers merge meanwhile, and the next request has all that came.
//
// Nobody is chosen for that. A follower rests as long as what it answers was committed
// without it; when another one stalls, a commit is overdue (rest_overdue.go), and it rests no more.
//
// docs/adr/0030 has the argument.

const (
	// restTime is the longest rest.
	restTime = 50 * time.Millisecond
	// restEntries or restBytes that others were sent meanwhile end a rest. Raft sends no
	// more than MaxAppendEntries at a trigger, which has to be well above restEntries.
	restEntries = 8
	restBytes   = 256 << 10
	// smallEntry is the size up to which an entry costs more by itself than by its bytes.
	smallEntry = restBytes / 4
)

// rests are those of a group's pipelines.
type rests struct {
	allowed atomic.Pointer[func() bool]
	longest time.Duration // restTime, but in tests

	mu      sync.Mutex
	head    position // of the newest entry that any follower was sent
	resting []*rest
	watch   commitWatch
}

// position is an entry's index, and the term in which it was sent.
type position struct{ term, index uint64 }

// rest is what one pipeline needs for it.
type rest struct {
	spare atomic.Bool   // its last answer was not needed
	over  chan struct{} // one place: the rest is to end

	// These belong to the goroutine that sends.
	sent   time.Time
	timer  *time.Timer
	told   uint64 // the last commit index that was not held back (rest_commits.go)
	toldAt time.Time

	// These are guarded by rests.mu.
	after uint64 // index of the last entry that it sent
	bytes int    // that others were sent since
}

// SetMayRest lets followers whose answers are not needed be sent several entries at a
// time, up to 50 ms late, while f says so. The others then learn of commits as late. It needs
// SetCommitted, NoteStored and NoteCommitted. f must be quick.
func (t *Transport) SetMayRest(f func() bool) { t.rests.allowed.Store(&f) }

func (s *rests) mayRest() bool {
	allowed := s.allowed.Load()
	return allowed != nil && (*allowed)()
}

// Hurry ends the rests that are under way: all followers are sent what there is.
func (t *Transport) Hurry() {
	t.rests.mu.Lock()
	defer t.rests.mu.Unlock()
	t.rests.endAllLocked()
}

func (s *rests) endAllLocked() {
	for _, r := range s.resting {
		r.end()
	}
}

func (r *rest) end() {
	select {
	case r.over <- struct{}{}:
	default:
	}
}

// noteSent ends the rests for which enough has gathered with the entries of a request.
func (s *rests) noteSent(args *raft.AppendEntriesRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if args.Term > s.head.term {
		s.head = position{term: args.Term}
	}
	bytes := 0
	for _, l := range args.Entries {
		if args.Term == s.head.term && l.Index > s.head.index {
			s.head.index = l.Index
			bytes += len(l.Data)
		}
	}
	for _, r := range s.resting {
		if r.bytes += bytes; r.bytes >= restBytes || s.head.index >= r.after+restEntries {
			r.end()
		}
	}
}

// noteAnswer learns from a follower's answer whether the group commits without it. Only
// the first entry tells, or one that was overdue: the last one is sent to all at the same time.
func (p *pipeline) noteAnswer(args *raft.AppendEntriesRequest) {
	committed := p.t.committed.Load()
	if committed == nil || len(args.Entries) == 0 {
		return
	}
	p.t.rests.mu.Lock()
	overdue := p.t.rests.watch.overdue
	p.t.rests.mu.Unlock()
	telling := args.Entries[0].Index
	if overdue <= args.Entries[len(args.Entries)-1].Index {
		telling = max(telling, overdue)
	}
	spare := (*committed)() >= telling
	if p.rest.spare.Swap(spare) && !spare {
		p.rest.end()
	}
}

// restAfter keeps raft from sending the next request for a moment, if that pays.
func (p *pipeline) restAfter(args *raft.AppendEntriesRequest, bytes int) {
	s, r, n := &p.t.rests, &p.rest, len(args.Entries)
	if n == 0 {
		return
	}
	before := r.sent
	r.sent = time.Now()
	busy := n > 1 || r.sent.Sub(before) < s.longest/2
	if !busy || bytes/n > smallEntry || !p.t.enterRest(r, args.Entries[n-1].Index) {
		return
	}
	defer s.leave(r)
	if r.timer == nil {
		r.timer = time.NewTimer(s.longest)
	} else {
		r.timer.Reset(s.longest)
	}
	defer r.timer.Stop()
	select {
	case <-r.timer.C:
	case <-r.over:
	case <-p.failed:
	}
}

// enterRest begins the rest of a pipeline that has sent the entries up to an index, unless
// its follower is needed, or behind.
func (t *Transport) enterRest(r *rest, after uint64) bool {
	s := &t.rests
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-r.over: // of an earlier rest
	default:
	}
	if !r.spare.Load() || !s.mayRest() || s.head.index >= after+restEntries {
		return false
	}
	r.after, r.bytes = after, 0
	s.resting = append(s.resting, r)
	t.watchCommitLocked(after)
	return true
}

func (s *rests) leave(r *rest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.resting = slices.DeleteFunc(s.resting, func(other *rest) bool { return other == r })
}
