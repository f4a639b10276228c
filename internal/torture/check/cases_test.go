package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// op is an operation that begins and ends at once.
func op(begin, end history.Event) []history.Event {
	if begin.Op != history.Recover {
		begin.Topic = "t"
	}
	return []history.Event{begin, end}
}

func append1(client string, n, offset int64) []history.Event {
	return op(history.Event{Op: history.Produce, Client: client, N: n, Once: strings.HasPrefix(client, "once")}, history.Event{Is: history.OK, Offset: offset})
}

func commit(offset int64, reset bool, is history.Outcome) []history.Event {
	return op(history.Event{Op: history.Commit, Group: "g", Offset: offset, Reset: reset}, history.Event{Is: is})
}

func fetched(offset int64) []history.Event {
	return op(history.Event{Op: history.Committed, Group: "g"}, history.Event{Is: history.OK, Offset: offset})
}

func read(via history.Via, from, at int64, records ...history.Record) []history.Event {
	e := history.Event{Is: history.OK, High: at + int64(len(records))}
	if len(records) > 0 {
		e.Runs = []history.Run{{At: at, Epoch: 1, Records: records}}
	}
	return op(history.Event{Op: history.Read, Via: via, Group: "g", Offset: from}, e)
}

// stale is what a leader answers that has nothing.
func stale(term int64) []history.Event {
	return op(history.Event{Op: history.Read, Via: history.Leader, Term: term}, history.Event{Is: history.OK})
}

// out is a read that is refused as out of range.
func out(via history.Via, offset int64) []history.Event {
	return op(history.Event{Op: history.Read, Via: via, Term: 1, Offset: offset}, history.Event{Is: history.OK, Out: true})
}

// from gives what a replica answers its log start.
func from(start int64, read []history.Event) []history.Event {
	read[1].Start = start
	return read
}

// later is some minutes after what came before.
func later(events []history.Event) []history.Event {
	for i := range events {
		events[i].T += 4 * int64(time.Minute)
	}
	return events
}

func deletion(to int64, is history.Outcome) []history.Event {
	return op(history.Event{Op: history.Truncate, Offset: to}, history.Event{Is: is, Start: to})
}

func lead(term int64) []history.Event {
	return op(history.Event{Op: history.Lead, Term: term, Node: int32(term)}, history.Event{Is: history.OK})
}

// bounds is what the leader of a term tells.
func bounds(term, start, high int64) []history.Event {
	return op(history.Event{Op: history.Bounds, Term: term}, history.Event{Is: history.OK, Start: start, High: high})
}

// forTime asks the leader of a term for the first offset of all times.
func forTime(term, offset int64) []history.Event {
	return op(history.Event{Op: history.ForTime, Term: term}, history.Event{Is: history.OK, Offset: offset})
}

// together begins all operations before the first ends.
func together(ops ...[]history.Event) (all []history.Event) {
	for _, o := range ops {
		all = append(all, o[0])
	}
	for _, o := range ops {
		all = append(all, o[1])
	}
	return all
}

func sequence(ops ...[]history.Event) (all []history.Event) { return slices.Concat(ops...) }

// served is a watch with a bound of a second and one acknowledgement, at times in milliseconds.
func served(begins, acknowledged, ends int64) []history.Event {
	watch := op(history.Event{Op: history.Serve, Client: "a", Millis: 1000, T: begins * 1e6}, history.Event{Is: history.OK, T: ends * 1e6})
	record := append1("a", 0, 0)
	record[1].T = acknowledged * 1e6
	return []history.Event{record[0], watch[0], record[1], watch[1]}
}

// numbered gives operations their ids.
func numbered(events []history.Event) []history.Event {
	var open []int64
	for i := range events {
		e := &events[i]
		e.T += int64(i)
		if e.Is == "" {
			e.ID = int64(i) + 1
			open = append(open, e.ID)
			continue
		}
		e.ID, open = open[0], open[1:]
	}
	return events
}

func TestCases(t *testing.T) {
	a0, a1, b0 := history.Record{Client: "a", N: 0}, history.Record{Client: "a", N: 1}, history.Record{Client: "b", N: 0}
	for _, c := range []struct {
		name   string
		events []history.Event
		want   string // kinds of violations
	}{
		{"nothing", nil, ""},
		{"a watched partition acknowledges in time", served(0, 900, 1800), ""},
		{"it acknowledges too late", served(0, 1500, 1600), "unavailable"},
		{"it stops acknowledging", served(0, 100, 2000), "unavailable"},
		{"appends in order", sequence(append1("a", 0, 0), append1("a", 1, 1)), ""},
		{"appends at once, in any order", together(append1("a", 0, 1), append1("b", 0, 0)), ""},
		{"two at one offset", together(append1("a", 0, 0), append1("b", 0, 0)), "changed"},
		{"the second before the first", sequence(append1("a", 0, 1), append1("b", 0, 0)), "impossible-offset"},
		{"an idempotent producer's in flight, in order", together(append1("once", 0, 0), append1("once", 1, 1)), ""},
		{"an idempotent producer's in flight, not in order", together(append1("once", 0, 1), append1("once", 1, 0)), "producer-order"},
		{"a plain producer's in flight, not in order", together(append1("a", 0, 1), append1("a", 1, 0)), ""},
		{"a record that was not acknowledged yet is read", sequence(together(append1("a", 0, 0), read(history.Leader, 0, 0, a0))), ""},
		{"a record twice", sequence(together(append1("a", 0, 0), append1("a", 1, 1)), read(history.Leader, 0, 0, a0, a0)), "changed"},
		{"an acknowledged record is lost", sequence(append1("a", 0, 0), append1("a", 1, 1), read(history.Final, history.FromStart, 0, a0)), "lost"},
		{"an acknowledged record is replaced", sequence(together(append1("a", 0, 0), append1("b", 0, 1)), read(history.Final, history.FromStart, 0, b0, a1)), "changed fabricated"},
		{"a member begins where the group was", sequence(append1("a", 0, 0), append1("a", 1, 1), commit(1, false, history.OK), read(history.Group, history.FromCommitted, 1, a1)), ""},
		{"a member begins too late", sequence(append1("a", 0, 0), append1("a", 1, 1), read(history.Group, history.FromCommitted, 1, a1)), "gap"},
		{"commits go on", sequence(commit(1, false, history.OK), commit(2, false, history.OK), fetched(2)), ""},
		{"a commit is lost", sequence(commit(1, false, history.OK), commit(2, false, history.OK), fetched(1)), "commit-lost"},
		{"all commits are lost", sequence(commit(1, false, history.OK), fetched(-1)), "commit-lost"},
		{"a commit of which nobody knew comes true later", sequence(commit(1, false, history.Unknown), commit(2, false, history.OK), fetched(1)), ""},
		{"a commit that was refused", sequence(commit(1, false, history.OK), commit(2, false, history.OK), commit(1, false, history.Failed), fetched(1)), "commit-lost"},
		{"a former member commits", sequence(commit(2, false, history.OK), commit(1, false, history.OK)), "commit-went-back"},
		{"a reset", sequence(commit(2, false, history.OK), commit(0, true, history.OK), fetched(0), commit(1, false, history.OK), fetched(1)), ""},
		{"a reset is undone", sequence(commit(1, false, history.OK), commit(0, true, history.OK), commit(1, false, history.OK), fetched(0)), "commit-lost"},
		{"a reset is lost", sequence(commit(5, false, history.OK), commit(2, true, history.OK), fetched(5)), "commit-lost"},
		{"a reset is asked for while it is under way", together(commit(5, false, history.OK), commit(2, true, history.OK), fetched(5), fetched(2)), ""},
		{"what nobody has committed", sequence(commit(2, false, history.OK), commit(5, false, history.Unknown), fetched(3)), "commit-lost"},
		{"commits at once, in any order", sequence(together(commit(2, false, history.OK), commit(5, false, history.OK)), fetched(2)), ""},
		{"records were not deleted", sequence(append1("a", 0, 0), append1("a", 1, 1), op(history.Event{Op: history.Truncate, Offset: 1}, history.Event{Is: history.OK, Start: 0})), "not-deleted"},
		{"what was deleted is read again", sequence(append1("a", 0, 0), append1("a", 1, 1), op(history.Event{Op: history.Truncate, Offset: 1}, history.Event{Is: history.OK, Start: 1}), read(history.Final, 1, 1, a1), read(history.Leader, 0, 0, a0, a1)), "start-went-back"},
		{"a deletion is forgotten", sequence(append1("a", 0, 0), append1("a", 1, 1), deletion(1, history.OK), bounds(1, 0, 2)), "start-went-back"},
		{"a deletion is not known to a former leader", sequence(append1("a", 0, 0), append1("a", 1, 1), deletion(1, history.OK), bounds(1, 0, 2), lead(2)), ""},
		{"what may have been deleted is not there", sequence(append1("a", 0, 0), append1("a", 1, 1), deletion(1, history.Unknown), from(1, read(history.Final, history.FromStart, 1, a1))), ""},
		{"what may have been deleted is not there, and was not", sequence(append1("a", 0, 0), append1("a", 1, 1), deletion(1, history.Unknown), from(0, read(history.Final, history.FromStart, 1, a1))), "gap"},
		{"a follower has lost the beginning", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), out(history.Follower, 0)), "out-of-range"},
		{"a follower has deleted the beginning", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), deletion(1, history.Unknown), out(history.Follower, 0)), ""},
		{"a leader does not know of what was committed in its term", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), stale(1)), "stale-read"},
		{"a leader does not know of what nobody has read", sequence(append1("a", 0, 0), stale(1)), "stale-read"},
		{"a leader does not know of what its successor has committed, which nobody has read", sequence(append1("a", 0, 0), stale(1), lead(2)), ""},
		{"a leader does not know of what its successor has committed", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), stale(1), lead(2)), ""},
		{"a leader does not know of what its predecessor has committed", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), stale(2), lead(3)), "stale-read"},
		{"a leader does not know of its successor yet", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), lead(2), stale(1)), ""},
		{"a leader does not know of its successor for minutes", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), lead(2), later(stale(1))), "stale-read"},
		{"a leader does not know for minutes of what nobody has read", sequence(read(history.Leader, 0, 0), append1("a", 0, 0), lead(2), later(stale(1))), "stale-read"},
		{"a leader finds no time in what its successor has committed", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), lead(2), forTime(1, -1)), ""},
		{"a leader finds no time in what its predecessor has committed", sequence(append1("a", 0, 0), read(history.Group, 0, 0, a0), lead(3), forTime(2, -1)), "time"},
		{"a topic that was deleted owes nothing", sequence(append1("a", 0, 0), op(history.Event{Op: history.Drop}, history.Event{Is: history.OK})), ""},
	} {
		t.Run(strings.ReplaceAll(c.name, " ", "-"), func(t *testing.T) {
			if got := strings.Trim(kinds(judge(numbered(c.events))), "[]"); got != c.want {
				t.Errorf("found %q, want %q", got, c.want)
			}
		})
	}
}

// TestVerdict: a history is not valid because it ends before anything could be missing.
func TestVerdict(t *testing.T) {
	a := []history.Record{{Client: "a", N: 0}, {Client: "a", N: 1}, {Client: "a", N: 2}}
	sent := sequence(append1("a", 0, 0), append1("a", 1, 1), append1("a", 2, 2))
	final := func(from, at int64, records ...history.Record) []history.Event {
		r := read(history.Final, from, at, records...)
		r[1].High = 3
		return r
	}
	for _, c := range []struct {
		name   string
		events []history.Event
		ok     bool
	}{
		{"nothing", nil, false},
		{"no final read", sent, false},
		{"the first part", sequence(sent, final(history.FromStart, 0, a[:2]...)), false},
		{"the last part", sequence(sent, final(2, 2, a[2])), false},
		{"the first and the last part", sequence(sent, final(history.FromStart, 0, a[0]), final(2, 2, a[2])), false},
		{"all", sequence(sent, final(history.FromStart, 0), final(0, 0, a[:2]...), final(2, 2, a[2])), true},
		{"a violation", sequence(sent, final(history.FromStart, 1, a[1])), true},
	} {
		t.Run(strings.ReplaceAll(c.name, " ", "-"), func(t *testing.T) {
			checker := New()
			for _, e := range numbered(c.events) {
				checker.Add(e)
			}
			if report, err := checker.Verdict(); (err == nil) != c.ok {
				t.Errorf("%+v, %v", report, err)
			}
		})
	}
}

// FuzzChecker: no history makes it panic, or take more memory than its own.
func FuzzChecker(f *testing.F) {
	f.Add(`{"t":1,"id":1,"op":"produce","client":"a","topic":"t"}` + "\n" + `{"t":2,"id":1,"is":"ok","offset":9223372036854775807}`)
	f.Add(`{"t":1,"id":1,"op":"read","topic":"t","offset":-2}` + "\n" + `{"t":2,"id":1,"is":"ok","runs":[{"at":-1,"records":["a/0","/1"]},{"at":9223372036854775807,"records":["a/0"]}]}`)
	f.Add(`{"t":1,"id":1,"op":"for-time","topic":"t","millis":5}` + "\n" + `{"t":2,"id":1,"is":"ok","offset":9223372036854775807}`)
	f.Fuzz(func(t *testing.T, lines string) {
		c := New()
		if _, err := history.Scan(strings.NewReader(`{"version":1}`+"\n"+lines+"\n"), c.Add); err == nil {
			c.Finish()
		}
	})
}
