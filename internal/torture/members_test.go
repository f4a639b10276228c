package torture

import (
	"testing"

	"github.com/raftsman/raftsman/internal/torture/history"
)

// A member that comes back under a new id has not owned its partitions meanwhile.
func TestOwnershipEndsWithTheMemberID(t *testing.T) {
	first := map[string][]int32{"t": {0}}
	for name, tc := range map[string]struct {
		after func(a *membership)
		want  string
	}{
		"the same id":                     {func(a *membership) { a.actsAs("a1") }, "[two-owners]"},
		"a new id":                        {func(a *membership) { a.actsAs("a2") }, "[]"},
		"a new id that keeps a partition": {func(a *membership) { a.gainAs("a2", nil) }, "[two-owners]"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRun(t, Remote(nil, nil, 1))
			join := func(name string) *membership {
				m := &membership{run: r, name: name, group: mixedGroup, owned: make(map[partition]int64)}
				m.gainAs(name+"1", first)
				return m
			}
			commit := func(m *membership) {
				id := r.hist.Begin(history.Event{Op: history.Commit, Client: m.name, Group: m.group, Topic: r.topic})
				r.hist.End(id, history.Event{Is: history.OK})
			}
			a, b := join("a"), join("b")
			tc.after(a)
			commit(b)
			commit(a)
			if got := r.found(); got != tc.want {
				t.Errorf("found %s, want %s", got, tc.want)
			}
		})
	}
}
