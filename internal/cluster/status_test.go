package cluster_test

import (
	"fmt"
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

// A status that outgrows one value stays readable, and leaves only a marker in its key.
func TestGrowingStatusMovesToPages(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	es, _ := win(t, c, s.Store, 1)
	w := s.StatusWriter(es.Lease())
	for _, topics := range []int{1, 500} {
		st := cluster.NodeStatus{Node: 1, Assignments: int64(topics), Leads: map[string]map[int32]uint64{}}
		for i := range topics {
			st.Leads[fmt.Sprint(strings.Repeat("n", 100), i)] = map[int32]uint64{0: 2}
		}
		expect.NoError(t, w.Write(t.Context(), st))
		s.sees(t, "the status", func(v *cluster.View) bool { return reflect.DeepEqual(v.Status[1], st) })
	}
	got, err := c.Get(t.Context(), s.Keys().Status(1))
	expect.NoError(t, err)
	expect.That(string(got.Kvs[0].Value)).Is(t, `{"node":1,"paged":true}`)
}
