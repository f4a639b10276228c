package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// The winner raises the level, unless a node has registered that it has not seen.
func TestRaiseLevel(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	v := s.sees(t, "the level of a new cluster", func(v *cluster.View) bool { return v.Level.ModRevision > 0 })
	if v.Level.Level != featurelevel.Known {
		t.Errorf("a new cluster is at level %d, want %d", v.Level.Level, featurelevel.Known)
	}
	_, l := win(t, c, s.Store, 1)
	put(t, c, "nodes/2", cluster.Node{Node: 2, Incarnation: "i"})
	raise := cluster.Change{Kind: cluster.Raise, Level: cluster.Level{Level: featurelevel.Known + 1, Version: "v9"}, Revision: v.Level.ModRevision, NodesRevision: v.Revision}
	if _, err := s.Fenced(l.Token).Apply(t.Context(), []cluster.Change{raise}); !errors.Is(err, cluster.ErrConflict) {
		t.Errorf("raised though a node has come: %v", err)
	}
	v = s.sees(t, "the node", func(v *cluster.View) bool { return len(v.Nodes) == 1 })
	if r := v.Levels(false); r.Level != featurelevel.Known || r.Possible != featurelevel.Known || len(r.Nodes) != 1 {
		t.Errorf("%+v", r)
	}
	raise.NodesRevision = v.Revision
	put(t, c, "nodes/2", cluster.Node{Node: 2, Incarnation: "i", Load: 1}) // the same node says more
	if _, err := s.Fenced(l.Token).Apply(t.Context(), []cluster.Change{raise}); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the new level", func(v *cluster.View) bool { return v.Level.Level == featurelevel.Known+1 && v.Level.Version == "v9" })
}

// A level that was lowered by hand does not count; one that was deleted freezes the
// cluster, as a counter does, and is restored from what the nodes know.
func TestLevelNeverFalls(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	dir := t.TempDir()
	s := made(t, c, dir)
	put(t, c, "level", cluster.Level{Level: featurelevel.Known - 1})
	v := s.sees(t, "that it is invalid", func(v *cluster.View) bool { return v.Broken["level"] != "" })
	if v.Level.Level != featurelevel.Known || !strings.Contains(v.Broken["level"], "never falls") {
		t.Errorf("level %d: %s", v.Level.Level, v.Broken["level"])
	}
	put(t, c, "level", cluster.Level{Level: featurelevel.Known + 90})
	s.sees(t, "a slip of the hand", func(v *cluster.View) bool { return v.Level.Level == featurelevel.Known+90 })
	put(t, c, "level", cluster.Level{Level: featurelevel.Known})
	s.sees(t, "the former level", func(v *cluster.View) bool { return v.Broken["level"] == "" && v.Level.Level == featurelevel.Known })
	if _, err := c.Delete(t.Context(), base+"level"); err != nil {
		t.Fatal(err)
	}
	if v := s.sees(t, "a freeze", isFrozen); v.Level.Level != featurelevel.Known || !strings.Contains(v.Frozen, "level") {
		t.Errorf("level %d, frozen: %s", v.Level.Level, v.Frozen)
	}
	p := planOf(t, c, s, s.evidence(t, 1))
	if want := fmt.Sprintf(`{"level":%d}`, featurelevel.Known); p.Well || len(p.Writes) == 0 || p.Writes[0].Key != "level" || p.Writes[0].Value != want {
		t.Errorf("the restore writes %+v", p.Writes)
	}
	if err := cluster.Restore(t.Context(), c, s.Keys(), p, func(int) {}); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the restored level", func(v *cluster.View) bool {
		return v.Frozen == "" && v.Level.Level == featurelevel.Known && v.Level.ModRevision > 0
	})
}
