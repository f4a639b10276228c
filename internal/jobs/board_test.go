package jobs

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestProblemsLastAsLongAsTheirCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, failure := Attach(slog.New(slog.DiscardHandler)), errors.New("first")
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			got := ""
			for _, p := range Problems(log) {
				got += fmt.Sprint(p.Count, " ", p.Cause)
			}
			if got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		Compaction.Note(Attach(log).With("a", 1).WithGroup("b"), 1, failure)
		after(defaultGrace-time.Second, "")
		exists := true
		Compaction.NoteWhile(log, 2, errors.New("another"), func() bool { return exists })
		Compaction.Begin(log, 1)
		after(defaultGrace, "2 first")
		Compaction.Note(log, 1, nil)
		after(time.Hour, "1 another")
		exists = false
		after(0, "")

		Snapshot.Note(log, 1, failure)
		after(defaultGrace, "") // it has not repeated
		Snapshot.Note(log, 1, failure)
		after(brief, "1 first")
		after(time.Second, "")

		result := failure
		StateFile.NoteRetry(log, 1, failure, func() error { return result })
		Retry(log)
		after(defaultGrace, "1 first")
		result = nil
		Retry(log)
		after(0, "")

		Snapshot.Begin(log, 1)
		after(hangLimit-time.Second, "")
		after(time.Second, "1 an attempt has made no progress for 2m0s")
		Snapshot.Note(log, 1, nil)
		Compaction.Note(slog.Default(), 1, failure)
		if after(time.Hour, ""); len(boardOf(log).entries) > 0 {
			t.Errorf("the board keeps %v", boardOf(log).entries)
		}
	})
}

func TestShortenLeavesNoPartOfAName(t *testing.T) {
	if got := Shorten("a\ntopic payroll", 12); got != "a; topic" {
		t.Errorf("got %q", got)
	}
}
