package jobs

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProblemsLastAsLongAsTheirCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, failure := new(Board), errors.New("first")
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			got := ""
			for _, p := range b.Problems() {
				got += fmt.Sprint(p.Count, " ", p.Cause)
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		Compaction.Note(b, 1, failure)
		after(usual-time.Second, "")
		exists := true
		Compaction.Report(b, 2, Failure{Err: errors.New("another"), While: func() bool { return exists }})
		Compaction.Begin(b, 1)
		after(usual, "2 first")
		Compaction.Note(b, 1, nil)
		after(time.Hour, "1 another")
		exists = false
		after(0, "")

		Snapshot.Note(b, 1, failure)
		after(usual, "") // it has not repeated
		Snapshot.Note(b, 1, failure)
		after(brief, "1 first")
		after(time.Second, "")

		result := failure
		StateFile.Report(b, 1, Failure{Err: failure, Retry: func() error { return result }})
		b.Retry()
		after(usual, "1 first")
		result = nil
		b.Retry()
		after(0, "")

		Snapshot.Begin(b, 1)
		after(hangLimit-time.Second, "")
		after(time.Second, "1 an attempt has made no progress for 2m0s")
		Snapshot.Note(b, 1, nil)
		Compaction.Note(nil, 1, failure)
		if after(time.Hour, ""); len(b.entries) > 0 {
			t.Errorf("the board keeps %v", b.entries)
		}
	})
}

func TestWatchedProblemsAreTimedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Board
		var found []Problem
		b.Watch(func() []Problem { return found })
		after := func(d time.Duration) []Problem {
			b.Problems()
			time.Sleep(d)
			return b.Problems()
		}
		for i := range 10_000 {
			p := Problem{Kind: *Compaction, Subjects: Partition("t", int32(i)), Amount: 2, Cause: strings.Repeat("long ", 1000)}
			p.Group = fmt.Sprint(i % 100)
			found = append(found, p)
		}
		if got := after(usual - 1); len(got) > 0 {
			t.Fatalf("within the grace: %d problems", len(got))
		}
		got := after(1)
		if p := got[0]; len(got) != maxPerKind || len(p.Partitions) != maxPartitions || p.More != 90 || p.Count != 100 || p.Amount != 200 || p.Seconds != 10 || len(p.Cause) > maxCause {
			t.Errorf("%d problems, the first %+v", len(got), p)
		}
		first := found[:1]
		found = nil
		after(0)
		if found = first; len(after(usual-1)) > 0 {
			t.Error("a problem that returns has no new grace")
		}
	})
}

func TestShortenLeavesNoPartOfAName(t *testing.T) {
	if got := Shorten("a\ntopic payroll", 12); got != "a; topic" {
		t.Errorf("got %q", got)
	}
}
