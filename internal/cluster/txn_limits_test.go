package cluster_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// Each writer gets a new store, which has yet to learn the limits.
func TestSmallEtcd(t *testing.T) {
	t.Parallel()
	const n = 200
	server := testetcd.Start(t)
	server.Limit(t, 16, 100<<10)
	c := server.Client(t)
	first := made(t, c, "")
	session, l := win(t, c, first.Store, 1)

	topics := make([]cluster.NewTopic, n)
	for i := range topics {
		topics[i] = cluster.NewTopic{Name: fmt.Sprint("t", i), Partitions: n, ReplicationFactor: 1}
	}
	created, errs, _ := made(t, c, "").CreateTopics(t.Context(), topics)
	expect.NoError(t, errors.Join(errs...))

	var changes []cluster.Change
	for p := range int32(n) {
		changes = append(changes, placement(created[0], "t0", p, uint64(p)+1, 0))
	}
	_, err := made(t, c, "").Fenced(l.Token).Apply(t.Context(), changes)
	expect.NoError(t, err)

	st := cluster.NodeStatus{Node: 1, Leads: map[string]map[int32]uint64{}}
	for i := range 3000 {
		st.Leads[fmt.Sprint(strings.Repeat("n", 240), i)] = map[int32]uint64{0: 2}
	}
	expect.NoError(t, made(t, c, "").StatusWriter(session.Lease()).Write(t.Context(), st))

	first.sees(t, "all of it", func(v *cluster.View) bool {
		return v.Topics.Len() == n && v.Topics.Get("t0").Placed == n && v.Assignments.Len() == n && v.ReplicaIDs.Next == n+1 && reflect.DeepEqual(v.Status[1].Leads, st.Leads)
	})

	_, err = first.CreateTopic(t.Context(), "large", 1, 1, map[string]string{"text": strings.Repeat("x", 200<<10)})
	if err == nil || !strings.Contains(err.Error(), "raise etcd's --max-request-bytes") {
		t.Errorf("a value above the limit: %v", err)
	}
}
