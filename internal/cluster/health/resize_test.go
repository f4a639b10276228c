package health

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestPlanResize(t *testing.T) {
	leaving := func(in *Input) {
		in.node(4).Wish, in.node(5).Wish = cluster.WishDecommissioned, cluster.WishDecommissioned
	}
	emptied := func(in *Input) { leaving(in); in.Partitions[0].Replicas = []int32{1, 2, 3} }
	op := func(in *Input, kind cluster.OpKind, state cluster.OpState, cancel bool) {
		in.View.Ops = map[string]cluster.Op{"op": {Kind: kind, Node: 4, State: state, Cancel: cancel}}
	}
	holder := func(id int32, fetched bool) func(*Input) {
		return func(in *Input) {
			emptied(in)
			in.node(4).Security.HasCAKey = true
			in.View.Security = &cluster.Security{Holders: []int32{id}}
			in.View.Nodes = map[int32]cluster.Node{id: {Security: cluster.NodeSecurity{HasCAKey: fetched}}}
		}
	}
	for _, tc := range []struct {
		name   string
		size   int32
		change func(*Input)
		want   string // the start of: readmit, decommission, operations, waiting
	}{
		{"grow", 7, func(*Input) {}, "[] [] [] []"},
		{"shrink", 3, func(*Input) {}, "[] [4 5] [] [node 4 has 1 replica]"},
		{"an empty node is down", 4, func(in *Input) { in.Nodes = in.Nodes[:4] }, "[] [5] [] []"},
		{"a drain stays", 5, func(in *Input) { in.node(2).Wish = cluster.WishDrained }, "[] [] [] []"},
		{"resume", 3, func(in *Input) { leaving(in); op(in, cluster.OpDecommission, cluster.OpRunning, false) }, "[] [] [op]"},
		{"reverse", 4, func(in *Input) { leaving(in); op(in, cluster.OpDecommission, cluster.OpRunning, false) }, "[4] [] [] []"},
		{"reverse what is pending", 5, func(in *Input) { op(in, cluster.OpDecommission, cluster.OpPending, false) }, "[4] [] [] []"},
		{"after a cancellation", 3, func(in *Input) { leaving(in); op(in, cluster.OpDecommission, cluster.OpRunning, true) }, "[] [4] []"},
		{"done", 3, emptied, "[] [] [] []"},
		{"a move is running", 3, func(in *Input) { emptied(in); in.Partitions[0].former = []int32{4} }, "[] [] [] [node 4 has 1 replica]"},
		{"etcd member", 3, func(in *Input) { emptied(in); in.node(5).EtcdMember = "m" }, "[] [] [] [node 5 has a member"},
		{"an etcd voter is down", 3, func(in *Input) { emptied(in); in.node(5).EtcdMember, in.node(5).Alive = "m", false }, "[] [] [] [node 5 has a member"},
		{"CA holder leaves", 3, holder(4, true), "[] [] [] [node 4 has the CA's key"},
		{"CA key not fetched", 3, holder(1, false), "[] [] [] [node 4 has the CA's key"},
		{"CA key fetched", 3, holder(1, true), "[] [] [] []"},
		{"too small", 2, func(*Input) {}, "permanent=true the replication factor of orders exceeds the 2 nodes"},
		{"a target is drained", 3, func(in *Input) { in.node(3).Wish = cluster.WishDrained }, "permanent=true the replication factor"},
		{"a target is down", 3, func(in *Input) { in.node(3).Alive = false }, "permanent=false the replicas need 3 nodes"},
		{"a target is full", 3, func(in *Input) { in.node(3).State = cluster.StateFull }, "permanent=false the replicas need 3 nodes"},
		{"no majority", 3, func(in *Input) { in.Partitions[0].minority = true }, "permanent=false 1 partition"},
		{"no metadata", 5, func(in *Input) { in.View.Source = cluster.SourceNone }, "permanent=false node 1 has not loaded"},
	} {
		in := &Input{Self: 1, Snapshot: Snapshot{
			View: &cluster.View{Source: cluster.SourceEtcd}, Partitions: []Partition{{Topic: "orders", Replicas: []int32{1, 2, 4}}},
		}}
		var met []cluster.Node
		for id := int32(1); id <= 5; id++ {
			n := cluster.Node{Node: id, State: cluster.StateReady}
			met, in.Nodes = append(met, n), append(in.Nodes, Node{Node: n, Alive: true, Registered: true})
		}
		tc.change(in)
		plan, err := in.PlanResize(tc.size, met)
		got := fmt.Sprint(plan.Readmit, plan.Decommission, plan.Operations, plan.Waiting)
		if refused, ok := errors.AsType[*ResizeError](err); ok {
			got = fmt.Sprintf("permanent=%t %v", refused.Permanent, refused)
		}
		if !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: got %s, want %s", tc.name, got, tc.want)
		}
	}
}
