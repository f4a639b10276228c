package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestMirrorWrites(t *testing.T) {
	t.Parallel()
	c, ctx := testetcd.Start(t).Client(t), t.Context()
	put(t, c, "level", cluster.Level{Level: featurelevel.Mirrors - 1})
	put(t, c, "meta", cluster.Meta{ClusterID: "c", Epoch: 1, Format: cluster.FormatVersion})
	s := made(t, c, t.TempDir())
	_, leadership := win(t, c, s.Store, 1)
	fenced := s.Fenced(leadership.Token)
	seen := func(rev int64, err error) *cluster.View {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return s.sees(t, "the write", func(v *cluster.View) bool { return v.Revision >= rev })
	}
	complete := func(key string, values ...string) (v *cluster.View) {
		t.Helper()
		for _, value := range values {
			resp, err := c.Put(ctx, base+key, value)
			if err != nil {
				t.Fatal(err)
			}
			v = seen(resp.Header.Revision, nil)
		}
		return seen(fenced.RewriteHandWritten(ctx, v))
	}

	if _, err := s.CreateMirror(ctx, "m", cluster.Mirror{From: []string{"h:1"}}); !errors.Is(err, cluster.ErrInvalidMirror) {
		t.Fatalf("below the feature level: %v", err)
	}
	if v := complete("mirrors/m", `{"from":"h:1"}`); len(v.Mirrors) > 0 {
		t.Fatal("a put has acted below the feature level")
	}
	put(t, c, "level", cluster.Level{Level: featurelevel.Mirrors})
	v := complete("mirrors/m", `{"rate":5}`, `{"pause":true}`, `{"promote":{}}`)
	if m := v.Mirrors["m"]; len(m.From) != 1 || m.Rate != 5 || m.Promote == nil || m.Paused {
		t.Fatalf("overwritten puts: %+v", m)
	}

	origin := cluster.TopicMirror{Name: "m", ClusterID: "C", TopicID: "T", State: cluster.TopicMirrored}
	w := fenced.Mirror(v, "m")
	errs, rev := w.CreateTopics(ctx, []cluster.NewTopic{{Name: "a", Partitions: 1, ReplicationFactor: 1, Mirror: origin}})
	topic := seen(rev, errs[0]).Topics.Get("a")
	refused := func(w cluster.MirrorWriter, want error) {
		t.Helper()
		_, err := w.Put(ctx, v.Mirrors["m"])
		created, _ := w.CreateTopics(ctx, []cluster.NewTopic{{Name: "b", Partitions: 1, ReplicationFactor: 1}})
		edited, _ := w.EditTopics(ctx, []cluster.TopicName{{Name: "a"}}, func(_ int, t *cluster.Topic) error { return t.Grow(9, nil) })
		if !errors.Is(err, want) || !errors.Is(created[0], want) || !errors.Is(edited[0], want) {
			t.Fatalf("got %v, %v and %v, want %v", err, created, edited, want)
		}
	}
	v = seen(s.EditMirror(ctx, "m", func(m *cluster.Mirror) error { m.Promote = nil; return nil }))
	refused(w, cluster.ErrConflict)
	deposed := leadership.Token
	deposed.CreateRevision--
	refused(s.Fenced(deposed).Mirror(v, "m"), cluster.ErrFenced)

	if v := complete("mirrors/m", `{"delete":true}`); !strings.Contains(v.Mirrors["m"].Refused, "a is not promoted") || len(v.Broken) > 0 {
		t.Fatalf("a refused delete: %+v, %v", v.Mirrors, v.Broken)
	}
	outdated, _ := cluster.Encode(topic)
	bare := `{"topic_id":"` + topic.ID + `","partitions":1,"replication_factor":1}`
	keeps := func(puts ...string) {
		t.Helper()
		if v := complete("topics/a", puts...); v.Topics.Get("a").Mirror != origin || len(v.Broken) > 0 {
			t.Fatalf("got %+v, invalid keys %v", v.Topics.Get("a").Mirror, v.Broken)
		}
	}
	keeps(bare)
	keeps(bare, `{"config":{"min.insync.replicas":1}}`)
	before := s.evidence(t, 1)
	origin.State = cluster.TopicPromoted
	keeps(`{"mirror":{"state":"promoted"}}`, `{"config":{}}`)
	keeps(string(outdated))
	after := s.evidence(t, 2)
	if v := complete("mirrors/m", `{"delete":true}`); len(v.Mirrors) > 0 || v.Topics.Get("a").Mirror != (cluster.TopicMirror{State: cluster.TopicPromoted}) {
		t.Fatalf("after the delete: %+v, %+v", v.Mirrors, v.Topics.Get("a"))
	}

	// The view that seems newest is of another history, without the promotion.
	before.View = edit(t, otherEtcd(t, before.View), func(view map[string]any) { view["revision"] = 1000 })
	plan, err := cluster.PlanRestore(s.Keys(), cluster.Snapshot{}, []cluster.Evidence{before, after})
	if err != nil || !strings.Contains(strings.Join(plan.Differences, "\n"), "promoted according to node 2") ||
		!slices.ContainsFunc(plan.Writes, func(w cluster.Write) bool { return w.Key == "topics/a" && strings.Contains(w.Value, `"promoted"`) }) {
		t.Fatalf("the restore undoes the promotion: %+v, %v", plan, err)
	}
}
