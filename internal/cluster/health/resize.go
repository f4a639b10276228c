package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Resize is what remains to be done until only the nodes 1 to Size are in service.
type Resize struct {
	Size         int32    `json:"size"`
	Readmit      []int32  `json:"readmit"`      // nodes that need an undrain operation
	Decommission []int32  `json:"decommission"` // nodes that need a decommission operation
	Operations   []string `json:"operations"`   // ids of such operations that have not ended
	Waiting      []string `json:"waiting"`      // what has not left the nodes above Size yet
}

// NeedsOperations reports whether operations have to be submitted.
func (r Resize) NeedsOperations() bool { return len(r.Readmit)+len(r.Decommission) > 0 }

// ResizeError says why a resize cannot start.
type ResizeError struct {
	Obstacle
	Remedy string
}

func (e *ResizeError) Error() string { return e.What + "; " + e.Remedy }

// PlanResize returns the rest of a resize, or a *ResizeError. met are the last known registrations,
// which include nodes that are down and hold no replicas.
func (in *Input) PlanResize(size int32, met []cluster.Node) (Resize, error) {
	plan := Resize{Size: size, Readmit: []int32{}, Decommission: []int32{}, Operations: []string{}, Waiting: []string{}}
	if in.View.Source == cluster.SourceNone {
		return plan, &ResizeError{Obstacle{What: fmt.Sprintf("node %d has not loaded the cluster's metadata", in.Self)}, "check its connection to etcd"}
	}
	desired := in.desiredStates(met)
	for _, id := range slices.Sorted(maps.Keys(desired)) {
		switch decommissioned := desired[id] == cluster.WishDecommissioned; {
		case id <= size && decommissioned:
			plan.Readmit = append(plan.Readmit, id)
		case id > size && !decommissioned:
			plan.Decommission = append(plan.Decommission, id)
		}
	}
	for _, id := range OpIDs(in.View.Ops) {
		op := in.View.Ops[id]
		wanted := op.Kind == cluster.OpDecommission && op.Node > size || op.Kind == cluster.OpUndrain && op.Node <= size
		if wanted && !op.State.Final() && !op.Cancel && !slices.Contains(plan.Decommission, op.Node) {
			plan.Operations = append(plan.Operations, id)
		}
	}
	plan.Waiting = append(plan.Waiting, in.leftAbove(size)...)
	if len(plan.Decommission) > 0 {
		return plan, in.checkShrink(size, desired)
	}
	return plan, nil
}

// desiredStates returns the state that each known node will have once the controller has taken up
// the pending operations and cancellations.
func (in *Input) desiredStates(met []cluster.Node) map[int32]string {
	desired := map[int32]string{}
	for _, n := range met {
		desired[n.Node] = ""
	}
	for _, n := range in.Nodes {
		desired[n.Node.Node] = n.Wish
	}
	results := map[cluster.OpKind]string{cluster.OpUndrain: "", cluster.OpDrain: cluster.WishDrained, cluster.OpDecommission: cluster.WishDecommissioned}
	for _, id := range OpIDs(in.View.Ops) {
		op := in.View.Ops[id]
		result, aboutNode := results[op.Kind]
		if _, known := desired[op.Node]; !known || !aboutNode || op.State.Final() {
			continue
		}
		if running := op.State == cluster.OpRunning; running && op.Cancel {
			desired[op.Node] = ""
		} else if !running && !op.Cancel {
			desired[op.Node] = result
		}
	}
	return desired
}

// checkShrink returns why the nodes up to size cannot take the replicas of the others, or nil.
func (in *Input) checkShrink(size int32, desired map[int32]string) error {
	remaining, ready := 0, 0
	for id, state := range desired {
		if id > size || state == cluster.WishDrained {
			continue
		}
		remaining++
		if n := in.node(id); n != nil && n.Alive && n.Registered && n.State != cluster.StateFull {
			ready++
		}
	}
	need := 1
	var tooWide []string
	var stuck group
	for i := range in.Partitions {
		p := &in.Partitions[i]
		if !slices.ContainsFunc(p.Replicas, func(id int32) bool { return id > size }) {
			continue
		}
		if need = max(need, len(p.Replicas)); len(p.Replicas) > remaining {
			tooWide = append(tooWide, p.Topic)
		}
		if p.minority {
			stuck.partitions = append(stuck.partitions, p)
		}
	}
	switch {
	case remaining == 0:
		return &ResizeError{Obstacle{fmt.Sprintf("no node with an id up to %d is in service", size), true}, "choose a larger size: raftsman node list shows the ids"}
	case len(tooWide) > 0:
		return &ResizeError{
			Obstacle{fmt.Sprintf("the replication factor of %s exceeds the %s that would remain in service", in.Reader.some(slices.Compact(tooWide)), plural(remaining, "node")), true},
			fmt.Sprintf("keep %d nodes that are not drained, or first run: raftsman topic set TOPIC --replication-factor %d", need, remaining),
		}
	case ready < need:
		return &ResizeError{
			Obstacle{What: fmt.Sprintf("the replicas need %s with an id up to %d, and %d can take them now", plural(need, "node"), size, ready)},
			"start the nodes that are down, and free space on full ones: raftsman node list",
		}
	case len(stuck.partitions) > 0:
		return &ResizeError{Obstacle{What: fmt.Sprintf("%s cannot move without a majority (%s)", stuck.count(), in.Reader.some(stuck.names()))}, "start the nodes that are down: raftsman cluster health"}
	}
	return nil
}

// leftAbove describes what the cluster would lose if the nodes above size stopped now.
func (in *Input) leftAbove(size int32) (left []string) {
	replicas := map[int32]int{}
	for i := range in.Partitions {
		p := &in.Partitions[i]
		for _, id := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Replicas, p.former)))) {
			replicas[id]++
		}
	}
	voters := in.etcdVoters()
	for _, n := range in.Nodes {
		id := n.Node.Node
		if id <= size {
			continue
		}
		if replicas[id] > 0 {
			left = append(left, fmt.Sprintf("node %d has %s", id, plural(replicas[id], "replica")))
		}
		// A running node must also have deleted its removed member's data, or it could not start again.
		if slices.Contains(voters, id) || n.Alive && n.EtcdMember != "" {
			left = append(left, fmt.Sprintf("node %d has a member of the embedded etcd", id))
		}
		if n.Alive && n.Security.HasCAKey && !in.caKeyCopied(size) {
			left = append(left, fmt.Sprintf("node %d has the CA's key, which the remaining nodes have yet to fetch", id))
		}
	}
	return left
}

// caKeyCopied reports whether all holders of the CA's key have ids up to size, and the running ones,
// at least one, have fetched the key.
func (in *Input) caKeyCopied(size int32) (copied bool) {
	if in.View.Security == nil {
		return false
	}
	for _, id := range in.View.Security.Holders {
		n, registered := in.View.Nodes[id]
		if id > size || registered && !n.Security.HasCAKey {
			return false
		}
		copied = copied || registered
	}
	return copied
}
