package cluster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestSecurityEnforcement(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	put(t, c, "topics/t", cluster.Topic{ID: "id", Partitions: 1, ReplicationFactor: 3})
	put(t, c, "assignments/t/0", cluster.Assignment{TopicID: "id", Placement: cluster.Placement{Epoch: 1, Generation: 1, Replicas: []cluster.Replica{
		{Node: 1, ID: 1, Incarnation: "a"}, {Node: 2, ID: 2, Incarnation: "a"}, {Node: 3, ID: 3, Incarnation: "a"},
	}}})
	expires := time.Now().Add(time.Hour)
	modes := map[string]cluster.NodeSecurity{
		"none":   {},
		"open":   {Expires: expires, Plaintext: true, ReportOnly: true},
		"acls":   {Expires: expires, Plaintext: true},
		"strict": {Expires: expires},
	}
	// Each step follows the one before it.
	for i, step := range []struct {
		nodes, record       string
		enforces, admitsNew bool
	}{
		{"", "", false, true},
		{"none none none", "", false, true},
		{"", "invalid", false, false},
		{"", `{"by":1}`, false, false},
		{"open none none", "", false, true},
		{"none none", "", false, false},
		{"acls acls none", "", false, false},
		{"acls acls", "", false, false},
		{"strict", "", false, false},
		{"strict strict none", "", true, false},
		{"", "", true, false},
		{"none", "", true, false},
		{"open", "", true, false},
		{"open open strict", "", true, false},
		{"open open acls", "", true, false},
		{"open open", "", false, true},
		{"", "", false, false},
		{"acls acls acls", "", true, false},
	} {
		ops := []clientv3.Op{clientv3.OpDelete(s.Keys().Security()), clientv3.OpPut(base+"step", fmt.Sprint(i))}
		if step.record != "" {
			ops[0] = clientv3.OpPut(s.Keys().Security(), step.record)
		}
		nodes := strings.Fields(step.nodes)
		for n := range 3 {
			key := fmt.Sprint(base, "nodes/", n+1)
			if n >= len(nodes) {
				ops = append(ops, clientv3.OpDelete(key))
				continue
			}
			value, err := cluster.Encode(cluster.Node{Node: int32(n + 1), Incarnation: "a", Peer: "a:1", Kafka: "a:2", Security: modes[nodes[n]]})
			if err != nil {
				t.Fatal(err)
			}
			ops = append(ops, clientv3.OpPut(key, string(value)))
		}
		resp, err := c.Txn(t.Context()).Then(ops...).Commit()
		if err != nil {
			t.Fatal(err)
		}
		v := s.sees(t, "the step", func(v *cluster.View) bool { return v.Revision >= resp.Header.Revision && s.Connected() })
		if v.EnforcesSecurity() != step.enforces || v.AdmitsNewUnsecured() != step.admitsNew {
			t.Errorf("step %d, %+v: enforces=%v, admitsNew=%v", i, step, v.EnforcesSecurity(), v.AdmitsNewUnsecured())
		}
		if len(nodes) == 0 || nodes[0] == "none" {
			continue
		}
		if err := s.RecordEnforcement(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUnsecuredStoreChangesNothing(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	put(t, c, "security-enforced", "true")
	var err error
	if s.Store, err = cluster.New(cluster.Options{Client: c, Cluster: "test", Unsecured: true}); err != nil {
		t.Fatal(err)
	}
	s.start(t)
	s.sees(t, "the key", (*cluster.View).EnforcesSecurity)
	if _, err := s.AllocNodeID(t.Context()); !errors.Is(err, cluster.ErrUnsecured) {
		t.Fatalf("a change returned %v", err)
	}
}
