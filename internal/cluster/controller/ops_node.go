package controller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// stepNode takes a drain, undrain or decommission as far as it goes.
func (o *operator) stepNode(id string, op *cluster.Op, begun bool) {
	n := o.nodes[op.Node]
	switch _, broken := o.view.Broken[fmt.Sprintf("config/nodes/%d", op.Node)]; {
	case n == nil || !n.up && n.replicas == 0 && n.wish == "" && !begun && op.Kind != cluster.OpDecommission:
		if begun {
			o.end(op, cluster.OpCancelled, fmt.Sprintf("config/nodes/%d was deleted", op.Node))
		} else {
			o.end(op, cluster.OpRefused, fmt.Sprintf("node %d is unknown: %s", op.Node, o.known()))
		}
		return
	case broken:
		o.wait(op, fmt.Sprintf("config/nodes/%d is invalid, fix or delete it", op.Node))
		if begun {
			op.State = cluster.OpRunning
		}
		return
	case op.Kind == cluster.OpUndrain:
		o.undrain(id, op, n)
		return
	}
	want := cluster.WishDrained
	refuse, total, progress := o.drainRefusal, o.drainTotal, o.drainProgress
	if op.Kind == cluster.OpDecommission {
		want = cluster.WishDecommissioned
		refuse, total, progress = o.decommissionRefusal, o.decommissionTotal, o.decommissionProgress
	}
	switch {
	case !begun:
		if why := refuse(n); why != "" && !op.Force {
			o.end(op, cluster.OpRefused, why+` (--force or "force":true overrides this)`)
			return
		}
		o.supersede(id, op)
		o.wish(n, want)
		o.begin(op, 0, 0)
		op.Progress.Total, op.Progress.BytesTotal = total(n)
	case n.wish != want:
		o.end(op, cluster.OpCancelled, fmt.Sprintf("config/nodes/%d was changed by somebody else", n.id))
		return
	case op.Cancel:
		o.wish(n, "")
		o.end(op, cluster.OpCancelled, "node "+fmt.Sprint(n.id)+" serves again; replicas that have moved stay where they are")
		return
	}
	p := *cmp.Or(op.Progress, &cluster.Progress{}) // a hand-written key may have none
	op.Progress = &p
	progress(id, op, n)
}

// supersede ends the running operations about the same node that ask for
// something else.
func (o *operator) supersede(id string, op *cluster.Op) {
	for other, was := range o.ops {
		if other != id && was.State == cluster.OpRunning && was.Kind != op.Kind && was.Node == op.Node &&
			(was.Kind == cluster.OpDrain || was.Kind == cluster.OpDecommission) {
			o.end(&was, cluster.OpCancelled, fmt.Sprintf("operation %s asks for %s", id, op.Kind))
			o.ops[other] = was
		}
	}
}

func (o *operator) undrain(id string, op *cluster.Op, n *node) {
	o.supersede(id, op)
	reason := fmt.Sprintf("node %d serves", n.id)
	if n.wish == "" {
		reason = fmt.Sprintf("node %d was neither drained nor decommissioned", n.id)
	}
	o.wish(n, "")
	op.Started = o.time()
	o.end(op, cluster.OpDone, reason)
}

// heirs counts the replicas that could take a raft group's leadership from a node, eventually and
// right now.
func (o *operator) heirs(g *raftGroup, than *node) (ever, now int) {
	for i, n := range g.nodes {
		if n == than || n.wish != "" {
			continue
		}
		ever++
		if n.state == cluster.StateReady && o.fit(g, g.Replicas[i]) {
			now++
		}
	}
	return ever, now
}

// drainRefusal says which partition nobody else could lead.
func (o *operator) drainRefusal(n *node) string {
	for _, g := range o.groups {
		if g.touched || !slices.Contains(g.nodes, n) {
			continue
		}
		if ever, _ := o.heirs(g, n); ever == 0 {
			if len(g.nodes) == 1 {
				return fmt.Sprintf("node %d holds the only replica of %s: move it first, or give the topic more replicas", n.id, g.example())
			}
			return fmt.Sprintf("every other replica of %s is on a node that is drained or decommissioned too", g.example())
		}
	}
	return ""
}

func (o *operator) drainTotal(n *node) (int, int64) { return n.leading, 0 }

// drainSettle is how long a drain waits for the new leaders to report which replicas are in sync.
const drainSettle = 3 * time.Second

// drainProgress counts the leaderships that are left. Those that nobody else
// can have, if it was forced, stay.
func (o *operator) drainProgress(_ string, op *cluster.Op, n *node) {
	left, stay, waits := 0, 0, ""
	for _, g := range o.groups {
		if g.leader != n {
			continue
		}
		ever, now := o.heirs(g, n)
		if ever == 0 {
			stay += g.weight()
			continue
		}
		if left += g.weight(); now == 0 && waits == "" {
			waits = fmt.Sprintf("waits: no other replica of %s is live and in sync", g.example())
		}
	}
	progress := op.Progress
	progress.Total = max(progress.Total, left+stay)
	progress.Done = progress.Total - left - stay
	op.Reason = waits
	if left > 0 || o.wishes[n] { // it has not heard of it yet
		return
	}
	reason := fmt.Sprintf("node %d leads nothing and may be restarted", n.id)
	if o.facts.StopObstacles != nil {
		if obstacles := o.facts.StopObstacles(n.id); len(obstacles) > 0 {
			if !obstacles[0].Permanent && op.Started != nil && o.facts.clusterNow().Sub(*op.Started).Abs() < drainSettle {
				return
			}
			reason = fmt.Sprintf("node %d leads nothing, but without it %s", n.id, obstacles[0].What)
		}
	}
	if stay > 0 {
		reason = fmt.Sprintf("node %d still leads %d partitions that no other node can lead", n.id, stay)
	}
	if !n.up {
		reason = fmt.Sprintf("node %d is not registered: it leads nothing", n.id)
	}
	o.end(op, cluster.OpDone, reason)
}

// decommissionRefusal says which replica could not leave the node.
func (o *operator) decommissionRefusal(n *node) string {
	left := 0
	full := ""
	for _, other := range o.order {
		switch {
		case other == n || !other.up || other.wish != "":
		case other.state == cluster.StateFull:
			full += fmt.Sprintf("; the disk of node %d is full", other.id)
		default:
			left++
		}
	}
	for _, g := range o.groups {
		if g.touched || !slices.Contains(g.nodes, n) || o.defunct(g) {
			continue
		}
		if left < len(g.nodes) && len(g.partitions) > 0 {
			return fmt.Sprintf("topic %s has %d replicas, and without node %d there are %d nodes for them%s", g.partitions[0].tp.Topic, len(g.nodes), n.id, left, full)
		}
		if live := o.lives(g.voters()); 2*live <= len(g.voters()) {
			return fmt.Sprintf("only %d of %d replicas of %s are live: its members can't be changed", live, len(g.voters()), g.example())
		}
	}
	return ""
}

// burdens reports whether a raft group has yet to leave a node, or its replacement is catching up.
func (o *operator) burdens(g *raftGroup, n *node) bool {
	return !o.defunct(g) && (slices.Contains(g.nodes, n) || !g.settled() && hasNode(g.Former, n.id))
}

// burden is what still has to leave a node.
type burden struct {
	replicas       int // partitions
	bytes          int64
	moving, copied int64 // of those bytes
}

func (o *operator) burdenOf(n *node) (b burden) {
	for _, g := range o.groups {
		if !o.burdens(g, n) {
			continue
		}
		b.replicas += g.weight()
		b.bytes += g.bytes
		if !slices.Contains(g.nodes, n) {
			b.moving += g.bytes
			b.copied += g.copied()
		}
	}
	b.replicas += o.withoutShardKey(n)
	return b
}

// absentTarget returns a node that is down although a replica is on its way to it from another, or nil.
func (o *operator) absentTarget(from *node) *node {
	for _, g := range o.groups {
		if !o.burdens(g, from) {
			continue
		}
		for i, n := range g.nodes {
			if !n.up && g.isNew(g.Replicas[i]) {
				return n
			}
		}
	}
	return nil
}

// withoutShardKey counts a node's partitions whose shard has no key. Only their assignments name the node.
func (o *operator) withoutShardKey(n *node) (count int) {
	for _, p := range o.partitions {
		if p.group == nil && hasNode(p.Replicas, n.id) {
			count++
		}
	}
	return count
}

func (o *operator) decommissionTotal(n *node) (int, int64) {
	left := o.burdenOf(n)
	return left.replicas, left.bytes
}

func (o *operator) decommissionProgress(id string, op *cluster.Op, n *node) {
	left := o.burdenOf(n)
	p := op.Progress
	p.Total = max(p.Total, left.replicas)
	p.BytesTotal = max(p.BytesTotal, left.bytes)
	p.Done = p.Total - left.replicas
	// A node stops reporting a transfer before its move ends. So the bytes fall only if a move is taken back.
	moved := p.BytesTotal - left.bytes
	p.BytesDone = min(max(p.BytesDone, moved+left.copied), moved+left.moving)
	if op.Reason = ""; o.withoutShardKey(n) > 0 {
		op.Reason = "waits: the key of one of its shards is missing or invalid; see raftsman cluster health"
	}
	if left.replicas == 0 && !o.wishes[n] {
		o.end(op, cluster.OpDone, fmt.Sprintf("node %d holds no replicas any more and can be stopped permanently", n.id))
		return
	}
	if short := o.findShortages()[n]; short.partitions > 0 {
		op.Reason = fmt.Sprintf("waits: it cannot finish, because %s; it continues when you add a node or grow the disks", short)
		p.EstimateSeconds = 0
		return
	}
	if target := o.absentTarget(n); target != nil {
		op.Reason = fmt.Sprintf("waits: node %d is down, and is to get some of the replicas", target.id)
		p.EstimateSeconds = 0
		return
	}
	o.estimate(id, op, n)
}
