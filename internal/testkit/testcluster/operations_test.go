package testcluster

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestOperations requests operations by command and through etcd. Invalid ones are refused with the reason.
func TestOperations(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 4)
	o.createTopic("orders", 8)
	o.await(1, "cluster health", 0)
	o.run(1, "node drain 2 --timeout 50s", 0, "drain of node 2 is done")
	type listed struct{ Node, Leads int }
	var nodes []listed
	mustSucceed(t, json.Unmarshal([]byte(o.run(1, "node list -o json", 0)), &nodes))
	if !slices.Contains(nodes, listed{2, 0}) {
		t.Errorf("the drained node 2 should lead nothing: %+v", nodes)
	}
	o.await(1, "cluster health", 1, "node 2 is drained", "raftsman node undrain 2")
	o.run(1, "node undrain 2 --timeout 50s", 0)
	o.await(1, "cluster health", 0)

	o.run(1, "node drain 77", 3, "77")
	o.await(1, "cluster health", 0, "drain of node 77 was refused")

	o.put("ops/by-hand", `{"kind":"decommission","node":4}`)
	o.Sync()
	o.run(1, "ops wait by-hand --timeout 50s", 0, "node 4 can be stopped")
	if list := o.run(1, "partition list --node 4 -o json", 0); strings.TrimSpace(list) != "[]" {
		t.Errorf("the decommissioned node holds %s", list)
	}
	o.run(1, "ops list", 0, "by-hand", "drain of node 2")
	o.run(1, "ops cancel by-hand", 3)
}

// TestRestoreFindsUnlistedNode restores through a node whose view froze while its peer was stopped.
func TestRestoreFindsUnlistedNode(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 2, ShortLease)
	o.awaitChanges("before")
	o.createTopic("both", 1)
	view := func(id int32) (v struct {
		Frozen string
		Epoch  int64
		Nodes  []any
	}) {
		_, text := o.probe(t, id, "/cluster.json")
		mustSucceed(t, json.Unmarshal([]byte(text), &v))
		return v
	}
	o.Stop(2)
	testwait.True(t, "node 1 to be alone", func() bool { return len(view(1).Nodes) == 1 })
	o.delete("replica-ids")
	testwait.True(t, "node 1 to freeze", func() bool { return view(1).Frozen != "" })
	o.Restart(2)
	testwait.True(t, "node 2 to register", func() bool { return o.list("nodes/2").Count == 1 })

	durable := strings.Fields("meta frozen topics/ assignments/ deleted/ producer-ids replica-ids node-ids")
	o.run(1, "cluster restore-metadata --cluster test", 4, "--yes")
	before := o.values(durable...)
	o.run(1, "cluster restore-metadata --cluster test --dry-run", 0)
	if after := o.values(durable...); !maps.Equal(after, before) {
		t.Errorf("the dry run changed the keys from\n%v\nto\n%v", before, after)
	}
	var result struct {
		Restored bool
		Epoch    int64
	}
	mustSucceed(t, json.Unmarshal([]byte(o.run(1, "cluster restore-metadata --cluster test --yes -o json", 0)), &result))
	if !result.Restored || result.Epoch < 2 {
		t.Errorf("the result is %+v", result)
	}
	for id := range o.nodes {
		promptly.True(t, "each node to thaw and see both", func() bool {
			v := view(id)
			return v.Frozen == "" && v.Epoch == result.Epoch && len(v.Nodes) == 2
		})
	}
	o.awaitRegistered()
	o.awaitChanges("after")
	o.run(1, "cluster restore-metadata --cluster test --yes", 3, "there is nothing to restore")
}
