package check

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// script writes a history by hand, straight into a checker. Each topic has one partition.
type script struct {
	*Checker
	last int64
	logs map[string][]history.Record // by topic and offset
	next map[int64]int64             // records of each transaction
}

func newScript() *script {
	return &script{Checker: New(), logs: make(map[string][]history.Record), next: make(map[int64]int64)}
}

func (s *script) start(e history.Event) int64 {
	s.last++
	e.ID = s.last
	s.Add(e)
	return e.ID
}

func (s *script) stop(id int64, is history.Outcome) { s.Add(history.Event{ID: id, Is: is}) }

func (s *script) do(begin, end history.Event) {
	end.ID, end.Is = s.start(begin), history.OK
	s.Add(end)
}

// txn begins a transaction of the first instance, with one record in each of some topics.
func (s *script) txn(topics ...string) int64 {
	txn := s.start(history.Event{Op: history.Transact, Client: "p", N: 1})
	for _, topic := range topics {
		s.write(txn, topic, 0, nil)
	}
	return txn
}

// store appends a record without telling anybody.
func (s *script) store(txn int64, topic string) (n, offset int64) {
	n = txn*history.MaxTxnRecords + s.next[txn]
	s.next[txn]++
	s.logs[topic] = append(s.logs[topic], history.Record{Client: "p", N: n})
	return n, int64(len(s.logs[topic]) - 1)
}

func (s *script) write(txn int64, topic string, key int64, source *history.Source) int64 {
	n, offset := s.store(txn, topic)
	s.do(history.Event{Op: history.Write, Client: "p", Txn: txn, Topic: topic, N: n, Count: 1, Key: key, Source: source}, history.Event{Offset: offset})
	return txn
}

func (s *script) keyed(key int64) int64 { return s.write(s.txn(), "a", key, nil) }

// transform begins a transaction with the output of an offset of topic a, and the offset after it.
func (s *script) transform(input int64) int64 {
	txn := s.write(s.txn(), "out", 0, &history.Source{Topic: "a", Offsets: []int64{input}})
	s.do(history.Event{Op: history.Offer, Txn: txn, Group: "g", Topic: "a", Offset: input + 1}, history.Event{})
	return txn
}

func (s *script) ask(txn int64) { s.do(history.Event{Op: history.Decide, Txn: txn}, history.Event{}) }

func (s *script) commit(txn int64, is history.Outcome) int64 {
	s.ask(txn)
	s.stop(txn, is)
	return txn
}

func (s *script) abort(txn int64) int64 { s.stop(txn, history.Failed); return txn }

func (s *script) fence() { s.do(history.Event{Op: history.Init, Client: "p", N: 2}, history.Event{}) }

func (s *script) late(txn int64) { s.do(history.Event{Op: history.Late, Txn: txn}, history.Event{}) }

// readRange covers [from, to) of a topic, and shows some of its offsets.
func (s *script) readRange(via history.Via, topic string, from, to, high int64, visible ...int64) {
	e := history.Event{Offset: to, Stable: to, High: high}
	for _, at := range visible {
		e.Runs = append(e.Runs, history.Run{At: at, Records: s.logs[topic][at : at+1]})
	}
	s.do(history.Event{Op: history.ReadCommitted, Via: via, Topic: topic, Offset: from}, e)
}

// read covers a whole topic.
func (s *script) read(topic string, visible ...int64) {
	end := int64(len(s.logs[topic]))
	s.readRange(history.Final, topic, 0, end, end, visible...)
}

func (s *script) stable(offset, txn int64) {
	s.do(history.Event{Op: history.StableOffset, Group: "g", Topic: "a"}, history.Event{Offset: offset, Txn: txn})
}

func (s *script) unstable(via history.Via) {
	s.do(history.Event{Op: history.StableOffset, Via: via, Group: "g", Topic: "a"}, history.Event{Out: true})
}

// inputs commits two records to topic a, and reads them.
func (s *script) inputs() {
	s.commit(s.txn("a", "a"), history.OK)
	s.read("a", 0, 1)
}

func (s *script) own(member string) int64 {
	return s.start(history.Event{Op: history.Own, Client: member, Group: "g", Topic: "t"})
}

func (s *script) beginCommit(member string) int64 {
	return s.start(history.Event{Op: history.Commit, Client: member, Group: "g", Topic: "t"})
}

func (s *script) commits(members ...string) {
	for _, member := range members {
		s.stop(s.beginCommit(member), history.OK)
	}
}

// expectKinds runs a script as a test, and compares the kinds of its violations.
func expectKinds(t *testing.T, name, want string, f func(*script)) (report *Report) {
	t.Helper()
	s := newScript()
	f(s)
	if report = s.Finish(); strings.Trim(kinds(report), "[]") != want {
		t.Errorf("%s: found %+v, want %q", name, report.Violations, want)
	}
	return report
}

const (
	acked   = history.OK
	unknown = history.Unknown
	refused = history.Failed
)

func TestOnlyCommittedRecordsAreRead(t *testing.T) {
	expectKinds(t, "committed", "", func(s *script) { s.commit(s.txn("a"), acked); s.abort(s.txn("a")); s.read("a", 0) })
	expectKinds(t, "read before the answer", "", func(s *script) { x := s.txn("a"); s.ask(x); s.read("a", 0); s.stop(x, acked) })
	expectKinds(t, "interleaved", "", func(s *script) {
		x, y := s.txn("a"), s.txn("a", "b")
		s.commit(s.write(x, "b", 0, nil), acked)
		s.commit(y, acked)
		s.read("a", 0, 1)
		s.read("b", 0, 1)
	})
	expectKinds(t, "aborted", "aborted-read", func(s *script) { s.abort(s.txn("a", "a")); s.read("a", 0, 1) })
	expectKinds(t, "refused", "aborted-read", func(s *script) { s.commit(s.txn("a"), refused); s.read("a", 0) })
	expectKinds(t, "refused after the read", "aborted-read", func(s *script) { x := s.txn("a"); s.ask(x); s.read("a", 0); s.stop(x, refused) })
	expectKinds(t, "open", "undecided-read", func(s *script) { x := s.txn("a"); s.read("a", 0); s.commit(x, acked) })
	expectKinds(t, "open, not acknowledged", "undecided-read", func(s *script) { s.store(s.txn(), "a"); s.read("a", 0) })
	expectKinds(t, "aborted, not acknowledged", "aborted-read", func(s *script) { s.store(s.abort(s.txn()), "a"); s.read("a", 0) })
	expectKinds(t, "another record", "changed", func(s *script) { s.commit(s.txn("a"), acked); s.logs["a"][0].N++; s.read("a", 0) })
	expectKinds(t, "an offset given twice", "changed", func(s *script) { s.txn("a"); clear(s.logs); s.txn("a") })
	expectKinds(t, "an aborted offset", "aborted-read", func(s *script) { s.inputs(); s.stable(1, s.abort(s.transform(0))) })
	expectKinds(t, "an undecided offset", "undecided-read", func(s *script) { s.inputs(); s.stable(1, s.transform(0)) })
	expectKinds(t, "nobody's offset", "commit-made-up", func(s *script) { s.inputs(); s.stable(1, 0) })
	expectKinds(t, "no transaction", "malformed", func(s *script) { s.write(7, "a", 0, nil) })
}

func TestTransactionsAreAtomic(t *testing.T) {
	expectKinds(t, "unknown and visible", "", func(s *script) { s.commit(s.txn("a", "b"), unknown); s.read("a", 0); s.read("b", 0) })
	expectKinds(t, "unknown and absent", "", func(s *script) { s.commit(s.txn("a", "b"), unknown); s.read("a"); s.read("b") })
	expectKinds(t, "one marker is late", "", func(s *script) {
		s.commit(s.txn("a", "b"), acked)
		s.read("a", 0)
		s.readRange(history.Leader, "b", 0, 0, 1)
		s.read("b", 0)
	})
	expectKinds(t, "visible first", "torn-transaction", func(s *script) { s.commit(s.txn("a", "b"), unknown); s.read("a", 0); s.read("b") })
	expectKinds(t, "absent first", "torn-transaction", func(s *script) { s.commit(s.txn("a", "b"), unknown); s.read("a"); s.read("b", 0) })
	expectKinds(t, "in one partition", "torn-transaction", func(s *script) { s.commit(s.txn("a", "a"), unknown); s.read("a", 1) })
	expectKinds(t, "read differently", "torn-transaction", func(s *script) { s.commit(s.txn("a"), unknown); s.read("a", 0); s.read("a") })
	expectKinds(t, "without its offset", "torn-transaction", func(s *script) {
		s.inputs()
		s.commit(s.transform(0), unknown)
		s.read("out", 0)
		s.stable(-1, 0)
	})
	expectKinds(t, "only its offset", "torn-transaction", func(s *script) {
		s.inputs()
		s.stable(1, s.commit(s.transform(0), unknown))
		s.read("out")
	})
}

func TestAcknowledgedCommitsAreVisible(t *testing.T) {
	expectKinds(t, "absent", "lost-transaction", func(s *script) { s.commit(s.txn("a"), acked); s.read("a") })
	expectKinds(t, "absent before the answer", "lost-transaction", func(s *script) { x := s.txn("a"); s.read("a"); s.commit(x, acked) })
	expectKinds(t, "beyond the end", "lost-transaction", func(s *script) { s.commit(s.txn("a"), acked); s.readRange(history.Final, "a", 0, 0, 0) })
	expectKinds(t, "an earlier offset", "lost-transaction", func(s *script) {
		s.inputs()
		first := s.commit(s.transform(0), acked)
		s.commit(s.transform(1), acked)
		s.stable(1, first)
	})
	expectKinds(t, "an earlier offset, asked for before", "", func(s *script) {
		s.inputs()
		first := s.commit(s.transform(0), acked)
		fetch := s.start(history.Event{Op: history.StableOffset, Group: "g", Topic: "a"})
		s.stable(2, s.commit(s.transform(1), acked))
		s.Add(history.Event{ID: fetch, Is: history.OK, Offset: 1, Txn: first})
	})
}

func TestCompactionKeepsOutcomes(t *testing.T) {
	expectKinds(t, "replaced", "", func(s *script) { s.commit(s.keyed(1), acked); s.commit(s.keyed(1), unknown); s.read("a", 1) })
	expectKinds(t, "another key", "lost-transaction", func(s *script) { s.commit(s.keyed(1), acked); s.commit(s.keyed(2), acked); s.read("a", 1) })
	expectKinds(t, "by an aborted record", "lost-transaction", func(s *script) { s.commit(s.keyed(1), acked); s.abort(s.keyed(1)); s.read("a") })
	expectKinds(t, "by an absent record", "lost-transaction", func(s *script) { s.commit(s.keyed(1), acked); s.commit(s.keyed(1), unknown); s.read("a") })
	expectKinds(t, "by an open record", "lost-transaction", func(s *script) { s.commit(s.keyed(1), acked); s.keyed(1); s.readRange(history.Leader, "a", 0, 1, 2) })
}

func TestFencedProducersCommitNothing(t *testing.T) {
	expectKinds(t, "refused", "", func(s *script) { x := s.txn("a"); s.fence(); s.commit(x, refused); s.read("a") })
	expectKinds(t, "asked before", "", func(s *script) { x := s.txn("a"); s.ask(x); s.fence(); s.stop(x, acked); s.read("a", 0) })
	expectKinds(t, "acknowledged", "fenced-commit", func(s *script) { x := s.txn("a"); s.fence(); s.commit(x, acked) })
	expectKinds(t, "visible", "fenced-commit", func(s *script) { s.fence(); s.commit(s.txn("a"), unknown); s.read("a", 0) })
}

func TestInputsAreProcessedOnce(t *testing.T) {
	expectKinds(t, "again after an abort", "", func(s *script) {
		s.inputs()
		s.abort(s.transform(0))
		s.commit(s.transform(0), unknown)
		s.commit(s.transform(0), acked)
		s.stable(2, s.commit(s.transform(1), unknown))
		s.read("out", 2, 3)
	})
	expectKinds(t, "twice", "processed-twice", func(s *script) { s.inputs(); s.commit(s.transform(0), acked); s.commit(s.transform(0), acked) })
	expectKinds(t, "twice, once unknown", "processed-twice", func(s *script) {
		s.inputs()
		s.commit(s.transform(0), unknown)
		s.commit(s.transform(0), acked)
		s.read("out", 0, 1)
	})
	expectKinds(t, "skipped", "not-processed", func(s *script) { s.inputs(); s.commit(s.transform(1), acked) })
}

func TestNoTransactionHangs(t *testing.T) {
	expectKinds(t, "ends late", "", func(s *script) { s.abort(s.txn("a")); s.readRange(history.Final, "a", 0, 0, 1); s.read("a") })
	expectKinds(t, "records", "hanging-transaction", func(s *script) { s.abort(s.txn("a")); s.readRange(history.Final, "a", 0, 0, 1) })
	expectKinds(t, "an offset, for now", "", func(s *script) { s.unstable("") })
	expectKinds(t, "an offset", "hanging-transaction", func(s *script) { s.unstable(history.Final) })
	if r := expectKinds(t, "no final read", "", func(s *script) { s.txn("a") }); len(r.Unread) != 1 {
		t.Errorf("unread: %v", r.Unread)
	}
}

func TestLateRequestsAreCountedApart(t *testing.T) {
	r := expectKinds(t, "exposed", "aborted-read", func(s *script) {
		torn := s.txn("a")
		s.late(torn)
		s.commit(s.write(torn, "a", 0, nil), acked)
		aborted := s.abort(s.txn())
		s.late(aborted)
		s.store(aborted, "a")
		s.abort(s.txn("a")) // not exposed
		s.read("a", 1, 2, 3)
		s.read("a", 1, 2)
	})
	if r.LateAnomalies != 2 {
		t.Errorf("%d anomalies are counted, want 2", r.LateAnomalies)
	}
}

func TestPartitionsHaveOneOwner(t *testing.T) {
	expectKinds(t, "in turn", "", func(s *script) { a := s.own("a"); s.commits("a"); s.stop(a, acked); s.own("b"); s.commits("b", "a") })
	expectKinds(t, "removed and unaware", "", func(s *script) {
		s.own("a")
		s.commits("a")
		s.own("b")
		s.commits("b")
		s.stop(s.beginCommit("a"), unknown)
	})
	expectKinds(t, "a slow answer", "", func(s *script) { s.own("a"); c := s.beginCommit("a"); s.own("b"); s.commits("b"); s.stop(c, acked) })
	expectKinds(t, "a slow assignment", "", func(s *script) { s.own("b"); s.own("a"); s.commits("b", "b") })
	expectKinds(t, "both", "two-owners", func(s *script) { s.own("a"); s.own("b"); s.commits("a", "b", "a", "b") })
	expectKinds(t, "before it is given up", "two-owners", func(s *script) { a := s.own("a"); s.own("b"); s.commits("a"); s.stop(a, acked); s.commits("b") })
}

// TestTransactionsAreForgotten: what the checker keeps does not grow with the history, and it still
// judges the newest part.
func TestTransactionsAreForgotten(t *testing.T) {
	expectKinds(t, "a long history", "processed-twice", func(s *script) {
		const rounds = 1000
		s.txns.kept = 16
		for i := range int64(rounds) {
			owner := s.own("a")
			s.commit(s.txn("a"), acked)
			s.readRange(history.Leader, "a", i, i+1, i+1, i)
			s.stable(i+1, s.commit(s.transform(i), acked))
			s.readRange(history.Leader, "out", i, i+1, i+1, i)
			s.stop(owner, acked)
		}
		for _, l := range s.txns.logs {
			if len(l.writes) > 2*s.txns.kept {
				t.Errorf("%s: %d writes are kept", l.topic, len(l.writes))
			}
		}
		if n := len(s.txns.offsets[groupKey{key{"a", 0}, "g"}].offers) + len(s.tenures["g"]) + len(s.open); n != 1 {
			t.Errorf("%d offsets, tenures and operations are kept", n)
		}
		s.readRange(history.Leader, "a", 0, 1, rounds, 0)
		s.commit(s.transform(rounds-1), acked)
	})
}
