package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// stepPartition takes a move or transfer as far as it goes.
func (o *operator) stepPartition(op *cluster.Op, begun bool) {
	g := o.groupOf(op)
	if g == nil || len(g.Replicas) == 0 {
		switch {
		case begun:
			o.end(op, cluster.OpFailed, "the partition is gone")
		case o.expected(op.TP()):
			o.wait(op, "the partition is not placed yet")
		case op.Shard != 0:
			o.end(op, cluster.OpRefused, fmt.Sprintf("there is no %s", op.Subject()))
		default:
			o.end(op, cluster.OpRefused, fmt.Sprintf("there is no partition %s", op.TP()))
		}
		return
	}
	if g.touched {
		if begun {
			return
		}
		if g.inSplit {
			o.wait(op, splitting)
		} else {
			o.wait(op, "the partition is being changed for another reason")
		}
		return
	}
	switch {
	case !begun && op.Kind == cluster.OpMove:
		o.beginMove(op, g)
	case !begun:
		o.beginTransfer(op, g)
	default:
		o.follow(op, g)
	}
}

// expected says that the topic has such a partition.
func (o *operator) expected(tp cluster.TopicPartition) bool {
	return tp.Partition < o.view.Topics.Get(tp.Topic).Partitions
}

// beginMove writes the assignment that a move asks for.
func (o *operator) beginMove(op *cluster.Op, g *raftGroup) {
	var want []cluster.Replica
	fresh := 0
	for _, id := range op.Replicas {
		if i := slices.IndexFunc(g.Replicas, func(r cluster.Replica) bool { return r.Node == id }); i >= 0 {
			want = append(want, g.Replicas[i])
			continue
		}
		n := o.nodes[id]
		if why := o.moveRefusal(n, id, op.Force); why != "" {
			o.end(op, cluster.OpRefused, why)
			return
		}
		want = append(want, cluster.Replica{Node: id, Incarnation: n.incarnation})
		fresh++
	}
	if why := o.sizeRefusal(op, g); why != "" {
		o.end(op, cluster.OpRefused, why)
		return
	}
	inPlace := slices.Equal(want, g.Replicas) || o.requestOf(op) != nil && cluster.PlacedOn(g.Replicas, op.Replicas)
	if inPlace && g.settled() {
		if o.orderFollowers(op, g) {
			op.Started = o.time()
			o.end(op, cluster.OpDone, "the replicas are already there")
		}
		return
	}
	if why := o.unsettled(g); why != "" {
		o.wait(op, why)
		return
	}
	if why := o.unsafe(g, want); why != "" && !op.Force {
		// A new leader takes some seconds to find out who is in sync.
		soon := o.lives(g.voters()) == len(g.voters()) && o.facts.clusterNow().Sub(*op.Created).Abs() < syncPatience
		if op.Patient || soon {
			o.wait(op, why)
			return
		}
		o.end(op, cluster.OpRefused, fmt.Sprintf("%s: %s", g.ID, why))
		return
	}
	if why := o.overload(op, g); why != "" && !op.Force {
		o.wait(op, why)
		return
	}
	if why := o.roomRefusal(op, g); why != "" {
		if op.Patient {
			o.wait(op, why)
		} else {
			o.end(op, cluster.OpRefused, why)
		}
		return
	}
	if !o.isolate(op, g) {
		return
	}
	if fresh > 0 && o.budget < min(fresh, o.facts.Moves) {
		o.wait(op, "other replicas are moving")
		if o.budget > 0 { // or what comes free one by one would go to others each time
			o.kept, o.budget = o.kept+o.budget, 0
		}
		return
	}
	o.budget -= fresh
	o.begin(op, fresh, int64(fresh)*g.bytes)
	if fresh > 0 {
		op.Progress.EstimateSeconds = seconds(o.moveTime(op.Progress.BytesTotal))
	}
	o.assign(op, g, want)
}

// overload returns why a node would not open all its replicas at a restart after a move, or "".
func (o *operator) overload(op *cluster.Op, g *raftGroup) string {
	partitions := g.weight()
	if e := o.requestOf(op); e != nil {
		partitions = len(e.partitions)
	}
	for _, id := range op.Replicas {
		if n := o.nodes[id]; !hasNode(g.Replicas, id) && !n.opens(partitions) {
			return fmt.Sprintf(`node %d would have more than the %d replicas that it can open: raise its --max-replicas, or move others off it (--force or "force":true overrides this)`, id, cluster.Overcommit*n.maxReplicas)
		}
	}
	return ""
}

// roomRefusal returns why a node's disk does not take its new replica, or "". Force ignores only the growth: the node
// itself would pause a move that takes more.
func (o *operator) roomRefusal(op *cluster.Op, g *raftGroup) string {
	f := g.footprint()
	if e := o.requestOf(op); e != nil {
		f = g.footprintOf(e.partitions...)
	}
	for _, id := range op.Replicas {
		n := o.nodes[id]
		switch {
		case hasNode(g.Replicas, id) || o.acceptsBytes(n, f):
		case !n.disk.fitsToday(f):
			return n.lackOfRoom(f) + ": grow its disk, or move others off it"
		case !op.Force:
			return n.lackOfRoom(f) + ` (--force or "force":true overrides this)`
		}
	}
	return ""
}

// sizeRefusal returns why a move may not have its number of replicas, or "".
func (o *operator) sizeRefusal(op *cluster.Op, g *raftGroup) string {
	switch want, rf := len(op.Replicas), int(o.view.Topics.Get(op.Topic).ReplicationFactor); {
	case op.Shard != 0:
		if want != len(g.nodes) {
			return fmt.Sprintf("%s has %d replicas, not %d: change the replication factor of its topics instead", g.ID, len(g.nodes), want)
		}
	case want != rf && !op.Resize && !op.Force:
		return fmt.Sprintf(`the topic has %d replicas, not %d (--force or "force":true overrides this)`, rf, want)
	}
	return ""
}

// moveRefusal says why a node can't get a replica.
func (o *operator) moveRefusal(n *node, id int32, force bool) string {
	switch {
	case n == nil || !n.up && n.replicas == 0:
		return fmt.Sprintf("node %d is unknown: %s", id, o.known())
	case !n.up:
		return fmt.Sprintf("node %d is down", id)
	case n.state == cluster.StateFull:
		return fmt.Sprintf("the disk of node %d is full", id)
	case n.state != cluster.StateReady:
		return fmt.Sprintf("node %d is %s", id, n.state)
	case n.wish != "" && !force:
		return fmt.Sprintf(`node %d is %s (--force or "force":true overrides this)`, id, n.wish)
	}
	return ""
}

// unsettled returns why a raft group cannot be changed now, or "".
func (o *operator) unsettled(g *raftGroup) string {
	switch {
	case g.leader == nil:
		return fmt.Sprintf("%s has no leader", g.ID)
	case !g.settled():
		return fmt.Sprintf("the members of %s are changing", g.ID)
	}
	return ""
}

// assign writes replicas for an operation.
func (o *operator) assign(op *cluster.Op, g *raftGroup, want []cluster.Replica) {
	reason := fmt.Sprintf("an operator asked for a %s", op.Kind)
	if op.Cancel {
		reason = fmt.Sprintf("an operator cancelled a %s", op.Kind)
	} else if o.view.Level.Level >= featurelevel.Merges { // release 0.2.0 rejects unknown fields
		op.PreviousNodes = cluster.NodesOf(g.Replicas)
	}
	mark := len(o.changes)
	op.Generation = o.replace(g, want, reason).Generation
	// A shard's operations may need several transactions. None may say "cancelled" before that is true.
	if !op.Cancel || o.requestOf(op) == nil {
		o.changed = append(o.changed, o.changes[mark:]...)
		o.changes = o.changes[:mark]
	}
}

// syncPatience is how long a transfer or a move waits for live replicas to be in
// sync: a new leader takes some seconds to find out who is, and to say so.
const syncPatience = 10 * time.Second

// beginTransfer puts a node's replica first: it is preferred from then on.
func (o *operator) beginTransfer(op *cluster.Op, g *raftGroup) {
	i := slices.IndexFunc(g.nodes, func(n *node) bool { return n.id == op.Node })
	if i < 0 {
		why := fmt.Sprintf("node %d holds no replica of %s: %s", op.Node, g.ID, cluster.FormatReplicas(g.Replicas))
		if o.nodes[op.Node] == nil {
			why = fmt.Sprintf("node %d is unknown: %s", op.Node, o.known())
		}
		o.end(op, cluster.OpRefused, why)
		return
	}
	switch n := g.nodes[i]; {
	case !o.live(g.Replicas[i]):
		o.end(op, cluster.OpRefused, fmt.Sprintf("node %d is down", n.id))
		return
	case n.wish != "" || n.state != cluster.StateReady:
		state := n.wish
		if state == "" {
			state = n.state
		}
		o.end(op, cluster.OpRefused, fmt.Sprintf("node %d is %s: it takes no leaderships", n.id, state))
		return
	case slices.Contains(g.status.Lagging, n.id):
		why := fmt.Sprintf("the replica on node %d is not in sync", n.id)
		if o.facts.clusterNow().Sub(*op.Created).Abs() < syncPatience {
			o.wait(op, why)
		} else {
			o.end(op, cluster.OpRefused, why)
		}
		return
	}
	if why := o.unsettled(g); why != "" {
		o.wait(op, why)
		return
	}
	if i > 0 && !o.isolate(op, g) {
		return
	}
	o.begin(op, 1, 0)
	if i > 0 {
		o.assign(op, g, slices.Concat(g.Replicas[i:i+1], g.Replicas[:i], g.Replicas[i+1:]))
	} else if g.leader.id == op.Node {
		o.end(op, cluster.OpDone, fmt.Sprintf("node %d already leads", op.Node))
	}
}

// follow looks how far a move or transfer is.
func (o *operator) follow(op *cluster.Op, g *raftGroup) {
	if g.Generation < op.Generation { // its assignment was never written
		op.State, op.Generation = cluster.OpPending, 0
		if op.Cancel {
			o.end(op, cluster.OpCancelled, "it had not started")
			return
		}
		if op.Kind == cluster.OpMove {
			o.beginMove(op, g)
		} else {
			o.beginTransfer(op, g)
		}
		return
	}
	if o.undone(op, g) {
		if op.Cancel {
			o.end(op, cluster.OpCancelled, wentBack)
		} else {
			op.Generation, op.Progress, op.PreviousNodes = 0, nil, nil
			o.wait(op, "it starts again without the partitions of its shard that were cancelled")
		}
		return
	}
	if op.Cancel && op.Generation == 0 {
		o.end(op, cluster.OpCancelled, "nothing was changed")
		return
	}
	if op.Cancel && o.goBack(op, g) {
		return
	}
	if op.Kind == cluster.OpTransfer {
		o.followTransfer(op, g)
	} else {
		o.followMove(op, g)
	}
}

func (o *operator) followTransfer(op *cluster.Op, g *raftGroup) {
	switch n := g.nodes[0]; {
	case g.leader != nil && g.leader.id == op.Node && g.partitionsUpToDate():
		o.end(op, cluster.OpDone, fmt.Sprintf("node %d leads", op.Node))
	case n.id != op.Node:
		o.end(op, cluster.OpFailed, fmt.Sprintf("node %d is now preferred because of a later change", n.id))
	case !n.up || n.wish != "":
		o.end(op, cluster.OpFailed, fmt.Sprintf("node %d is now down or drained", n.id))
	}
}

func (o *operator) followMove(op *cluster.Op, g *raftGroup) {
	same := len(op.Replicas) == len(g.nodes)
	for _, n := range g.nodes {
		same = same && slices.Contains(op.Replicas, n.id)
	}
	switch {
	case !same:
		o.end(op, cluster.OpFailed, "a later change has moved its replicas elsewhere: "+cluster.FormatReplicas(g.Replicas))
		return
	case g.settled() && g.partitionsUpToDate():
		if o.orderFollowers(op, g) {
			o.end(op, cluster.OpDone, "")
		}
		return
	case g.leader == nil || !g.seen || op.Progress == nil:
		return
	}
	progress := *op.Progress
	arrived := 0
	for _, r := range g.Replicas {
		if !hasID(g.Former, r.ID) && o.fit(g, r) {
			arrived++
		}
	}
	progress.Done = max(progress.Done, min(arrived, progress.Total))
	if progress.Total > 0 {
		progress.BytesDone = progress.BytesTotal / int64(progress.Total) * int64(progress.Done)
	}
	if progress.EstimateSeconds = 0; progress.Done < progress.Total {
		progress.EstimateSeconds = seconds(o.moveTime(max(progress.BytesTotal-progress.BytesDone-g.copied(), 0)))
	}
	if op.Reason == pausedMove {
		op.Reason = ""
	}
	if g.firstPaused() >= 0 {
		op.Reason = pausedMove
		progress.EstimateSeconds = 0
	}
	op.Progress = &progress
}

const pausedMove = "waits: a new replica's node has no room for it any more; grow its disk, or cancel the move"

// goBack cancels a move or transfer by restoring the former replicas, and reports whether it did. That
// is safe while a new replica is catching up, because no former one is removed before.
func (o *operator) goBack(op *cluster.Op, g *raftGroup) bool {
	const late = "it is too late to cancel: it is being finished"
	if g.Generation != op.Generation || g.settled() && op.Kind == cluster.OpMove || len(g.Former) == 0 {
		return false
	}
	if op.Kind == cluster.OpTransfer && g.leader != nil && g.leader.id == op.Node {
		return false
	}
	waiting := slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool {
		return !hasID(g.Former, r.ID) && slices.Contains(g.status.Lagging, r.Node)
	})
	same := len(g.Former) == len(g.Replicas) && !slices.ContainsFunc(g.Replicas, func(r cluster.Replica) bool {
		return !hasID(g.Former, r.ID)
	})
	arrived := op.Progress == nil || op.Progress.Done >= op.Progress.Total // once, even if one has failed since
	if !same && (g.leader == nil || !g.seen || !waiting || arrived) {
		op.Reason = late
		return false
	}
	if n := o.fits(g, g.Former); n < len(g.Former) && !same {
		op.Reason = fmt.Sprintf("it can't be cancelled: only %d of the %d former replicas are live", n, len(g.Former))
		return false
	}
	o.assign(op, g, slices.Clone(g.Former))
	o.end(op, cluster.OpCancelled, wentBack)
	return true
}

const wentBack = "the former replicas are members again"
