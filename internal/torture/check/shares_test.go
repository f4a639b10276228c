package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// These operations of share group g are about offset 0 of topic a.

func (s *script) beginAcquire(via history.Via) (end func()) {
	id := s.start(history.Event{Op: history.Acquire, Group: "g", Topic: "a", Via: via})
	return func() {
		s.Add(history.Event{ID: id, Is: history.OK, Acquired: map[int32][]history.Run{0: {{Records: s.logs["a"][:1]}}}})
	}
}

func (s *script) acknowledge(acks history.Acks, is history.Outcome) {
	s.stop(s.start(history.Event{Op: history.Acknowledge, Group: "g", Topic: "a", Acks: &acks}), is)
}

func (s *script) share(op history.Kind) {
	s.do(history.Event{Op: op, Group: "g", Topic: "a"}, history.Event{})
}

func (s *script) finds(t *testing.T, want string) {
	t.Helper()
	if got := strings.Trim(kinds(s.Finish()), "[]"); got != want {
		t.Errorf("found %q, want %q", got, want)
	}
}

func TestShareGroups(t *testing.T) {
	for _, via := range []history.Via{history.Leader, history.Isolated} {
		var s *script
		var endFetch func()
		ack := func(acks history.Acks, is history.Outcome) func() { return func() { s.acknowledge(acks, is) } }
		first := []int64{0}
		var (
			accept   = ack(history.Acks{Accept: first}, history.OK)
			unknown  = ack(history.Acks{Accept: first}, history.Unknown)
			refused  = ack(history.Acks{Accept: first}, history.Failed)
			release  = ack(history.Acks{Release: first}, history.OK)
			reject   = ack(history.Acks{Reject: first}, history.OK)
			renew    = ack(history.Acks{Renew: first}, history.OK)
			begin    = func() { endFetch = s.beginAcquire(via) }
			end      = func() { endFetch() }
			fetch    = func() { begin(); end() }
			letter   = func() { s.share(history.DeadLetter) }
			truncate = func() { s.start(history.Event{Op: history.Truncate, Topic: "a", Offset: 1}) }
			other    = func() { s.do(history.Event{Op: history.DeadLetter, Group: "other", Topic: "a"}, history.Event{}) }
		)
		f := func(want string, steps ...func()) {
			t.Helper()
			if s = newScript(); via == history.Isolated {
				s.commit(s.txn("a"), history.OK)
				s.abort(s.txn("a"))
				s.read("a", 0)
			} else {
				s.logs["a"] = []history.Record{{Client: "p"}}
				s.do(history.Event{Op: history.Produce, Client: "p", Topic: "a"}, history.Event{})
			}
			for _, step := range steps {
				step()
			}
			s.share(history.Drained)
			s.finds(t, want)
		}
		f("", fetch, accept)
		f("", fetch, unknown)
		f("", fetch, reject, letter, letter)
		f("", truncate)
		f("", fetch, release, fetch, renew, fetch, unknown, fetch, refused, fetch, accept)
		f("", fetch, begin, accept, end)
		f("not-delivered")
		f("not-delivered", fetch, refused)
		f("not-delivered", fetch, release)
		f("not-delivered", fetch, reject, other)
		f("delivered-again", fetch, accept, fetch)
		f("delivered-again", fetch, reject, fetch, letter)
		f("delivered-again", fetch, accept, begin, accept, end)
	}
}

func TestShareGroupsReadCommitted(t *testing.T) {
	f := func(want string, before, after func(*script, int64)) {
		t.Helper()
		s := newScript()
		txn := s.txn("a")
		before(s, txn)
		s.beginAcquire(history.Isolated)()
		after(s, txn)
		s.finds(t, want)
		if !slices.Contains(s.report.Unread, "a/0 by g") {
			t.Errorf("the group was not drained, but only %v is unread", s.report.Unread)
		}
	}
	nothing, abort := func(*script, int64) {}, func(s *script, txn int64) { s.abort(txn) }
	f("", (*script).ask, nothing)
	f("aborted-read", abort, nothing)
	f("aborted-read", (*script).ask, abort)
	f("undecided-read", nothing, nothing)
}

func TestOffsetSet(t *testing.T) {
	want, s := []int64{0, 1, 63, 64, 1 << 60}, offsetSet{}
	for _, offset := range want {
		s.add(offset)
	}
	if got := s.sorted(); !slices.Equal(got, want) || !s.has(63) || s.has(65) {
		t.Errorf("the set has %v, want %v", got, want)
	}
}
