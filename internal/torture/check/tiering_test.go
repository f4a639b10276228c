package check

import (
	"testing"

	"github.com/raftsman/raftsman/internal/torture/history"
)

func TestCommittedReaderIsNotReset(t *testing.T) {
	for offset, want := range []string{"", "out-of-range", ""} {
		expectKinds(t, "one of two records is deleted", want, func(s *script) {
			s.inputs()
			s.start(history.Event{Op: history.Truncate, Topic: "a", Offset: 1})
			s.do(history.Event{Op: history.ReadCommitted, Topic: "a", Offset: int64(offset)}, history.Event{Out: true})
		})
	}
}

func TestObjects(t *testing.T) {
	verify := history.Event{Op: history.VerifyObjects}
	expectKinds(t, "unnamed", "", func(s *script) { s.do(verify, history.Event{Tiering: &history.Tiering{Unnamed: 1}}) })
	expectKinds(t, "missing", "object-lost", func(s *script) { s.do(verify, history.Event{Differences: 1}) })
	expectKinds(t, "not verified", "not-recovered", func(s *script) { s.stop(s.start(verify), history.Failed) })
}
