package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// A status above etcd's request limit arrives whole, and a change rewrites little of it.
func TestLargeStatus(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	es, _ := win(t, c, s.Store, 1)
	st := cluster.NodeStatus{Node: 1, Assignments: 7, Leads: map[string]map[int32]uint64{}}
	name := func(i int) string { return fmt.Sprint(strings.Repeat("n", 240), i) }
	for i := range 8000 {
		st.Leads[name(i)] = map[int32]uint64{0: 2}
	}
	w := s.StatusWriter(es.Lease())
	write := func() (bytes int) {
		before := s.View().Revision
		if err := w.Write(t.Context(), st); err != nil {
			t.Fatal(err)
		}
		s.sees(t, "the status", func(v *cluster.View) bool {
			return v.Status[1].Assignments == st.Assignments && reflect.DeepEqual(v.Status[1].Leads, st.Leads)
		})
		changed, err := c.Get(t.Context(), "/raftsman/", clientv3.WithPrefix(), clientv3.WithMinModRev(before+1))
		if err != nil {
			t.Fatal(err)
		}
		for _, kv := range changed.Kvs {
			bytes += len(kv.Value)
		}
		return bytes
	}
	whole := write()
	st.Leads[name(1)] = map[int32]uint64{0: 3}
	delete(st.Leads, name(2))
	if changed := write(); whole < 2e6 || changed > whole/50 {
		t.Errorf("wrote %d bytes, and %d for two changes", whole, changed)
	}
	if w.LostPages(s.View(), 1) {
		t.Error("a page counts as lost")
	}
	_, err := c.Delete(t.Context(), s.Keys().StatusPage(1, 9))
	expect.NoError(t, err)
	s.sees(t, "that a page is lost", func(v *cluster.View) bool { return w.LostPages(v, 1) })
	if err := es.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "no status", func(v *cluster.View) bool { return len(v.Status) == 0 })
}

// etcd has the whole copy of a paged status for scripts. A node saves only the pages, and restarts from them.
func TestCopyOfPagedStatusIsNotSaved(t *testing.T) {
	t.Parallel()
	c, dir := testetcd.Start(t).Client(t), t.TempDir()
	s := made(t, c, dir)
	st := cluster.NodeStatus{Node: 1, Assignments: 7, Leads: map[string]map[int32]uint64{"a": {0: 2}}}
	put(t, c, "status-pages/1/5", st)
	put(t, c, "status-pages/1/0", cluster.NodeStatus{Node: 1, Assignments: 7})
	put(t, c, "status/1", cluster.NodeStatus{Node: 1, Leads: map[string]map[int32]uint64{strings.Repeat("c", 40_000): {0: 1}}})
	put(t, c, "status/2", cluster.NodeStatus{Node: 2})
	for _, from := range []string{"events", "a reload"} {
		v := s.sees(t, "the statuses", func(v *cluster.View) bool { return len(v.Status) == 2 && v.Source == cluster.SourceEtcd })
		expect.NoError(t, s.Close())
		saved, err := os.ReadFile(filepath.Join(dir, "view.json"))
		expect.NoError(t, err)
		if s = made(t, c, dir); !reflect.DeepEqual(v.Status[1], st) || v.Frozen != "" || len(saved) > 40_000 {
			t.Errorf("from %s: the status is %.200v, frozen is %q, and %d bytes were saved", from, v.Status[1], v.Frozen, len(saved))
		}
	}
}
