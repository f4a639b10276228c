//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/torture"
)

const (
	minCrowdedNodes, maxCrowdedNodes = 4, 7
	minPercentFull, maxPercentFull   = 50, 85
	// busyTime is how long producers write after an event. It outlasts the delay of a rebuild.
	busyTime = 2 * time.Minute
	// restTime without a change means that the cluster has made the moves that it is going to make.
	restTime = 40 * time.Second
)

var crowdedProcedures = []action{
	{"crowded-death", (*operator).crowdedDeath},
	{"crowded-decommission", (*operator).crowdedDecommission},
	{"crowded-growth", (*operator).crowdedGrowth},
}

// CrowdedProcedures returns the names of the actions for a torture.CrowdedSite.
func CrowdedProcedures() (names []string) {
	for _, a := range crowdedProcedures {
		names = append(names, a.name)
	}
	return names
}

// A crowd is a cluster whose disks are mostly full, from one event until its repair. The next inspection
// deletes its topics.
type crowd struct {
	*operator
	unlimited, limited *topic // by retention.bytes
	retentionBytes     int64
	percentFull        int64        // about; each disk differs
	leaving            torture.Node // is being decommissioned; may be nil
	unmoved            unmoved
	lowest             map[int32]int64 // the least free space that each node has had since the event
}

func (o *operator) crowdedDeath(ctx context.Context) error {
	return o.inCrowd(ctx, func(c *crowd) error { return o.destroy(pick(o.rnd, o.Nodes())) })
}

func (o *operator) crowdedDecommission(ctx context.Context) error {
	return o.inCrowd(ctx, func(c *crowd) error {
		c.leaving = pick(o.rnd, o.Nodes())
		if err := o.command(ctx, "node decommission %d --yes --no-wait", c.leaving.ID()); err != nil {
			return violates(operationsEnd, err)
		}
		return c.judgeDecommissionStart(ctx)
	})
}

func (o *operator) crowdedGrowth(ctx context.Context) error {
	if len(o.Nodes()) >= maxCrowdedNodes {
		return torture.ErrNotNow
	}
	return o.inCrowd(ctx, func(c *crowd) error { return c.addCrowdedNode(ctx) })
}

// inCrowd fills the disks, and causes an event that makes the cluster move replicas. It judges the writes and
// the repairs, and then gives the cluster space until all is repaired.
func (o *operator) inCrowd(ctx context.Context, event func(*crowd) error) error {
	c := &crowd{operator: o, lowest: map[int32]int64{}}
	if err := c.fill(ctx); err != nil {
		return fmt.Errorf("before the event: %w", err)
	}
	if err := event(c); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{c.writeDuringMoves, c.judgeRepairs, c.grow, c.finishDecommission} {
		if err := step(ctx); err != nil {
			return fmt.Errorf("%w; %s", err, c.describeDisks(ctx))
		}
	}
	for len(o.Nodes()) < minCrowdedNodes {
		if err := o.startNode(ctx, 0); err != nil {
			return err
		}
	}
	return cmp.Or(o.exercise(ctx, c.unlimited), o.exercise(ctx, c.limited))
}

// fill writes records, adds ballast, and notes the state that the cluster would keep without moves.
func (c *crowd) fill(ctx context.Context) error {
	if err := c.createTopics(ctx); err != nil {
		return err
	}
	if err := c.write(ctx, c.initialWrites(), 0); err != nil {
		return violates(partitionsWork, err)
	}
	if err := cmp.Or(c.awaitRest(ctx), violates(remediesWork, c.await(ctx, c.followRemedies))); err != nil {
		return err
	}
	c.percentFull = maxPercentFull - min(c.rnd.Int64N(maxPercentFull-minPercentFull), c.rnd.Int64N(maxPercentFull-minPercentFull))
	for _, n := range c.Nodes() {
		c.addBallast(n)
	}
	if err := c.noteUnmoved(ctx); err != nil {
		return err
	}
	return pace.Sleep(ctx, noticeTime) // for the nodes to report their disks
}

func (c *crowd) addBallast(n torture.Node) {
	percent := c.percentFull - 8 + c.rnd.Int64N(17)
	percent = min(max(percent, minPercentFull), maxPercentFull)
	space := c.crowded.Space(n)
	c.crowded.SetBallast(n, max(space.Free-space.Size*(100-percent)/100, 0))
}

// addCrowdedNode adds a node whose disk is as full as the others.
func (c *crowd) addCrowdedNode(ctx context.Context) error {
	n, err := c.Add(c.randomRack(), 0)
	if err != nil {
		return err
	}
	c.addBallast(n)
	c.unmoved.room[n.ID()] = roomForRecords(c.crowded.Space(n))
	return c.awaitReady(ctx, n)
}

// writeDuringMoves makes some of the promised writes while replicas move, and the others afterwards. In between,
// a node may restart.
func (c *crowd) writeDuringMoves(ctx context.Context) error {
	writes := c.promisedWrites()
	early := c.rnd.IntN(len(writes) + 1)
	err := c.write(ctx, writes[:early], busyTime)
	if err == nil && c.rnd.IntN(3) == 0 {
		n := pick(c.rnd, c.staying())
		if err := errors.Join(n.Halt(c.rnd.IntN(2) == 0, c.rnd), n.Start()); err != nil {
			return err
		}
	}
	if err == nil {
		err = cmp.Or(c.awaitRest(ctx), c.write(ctx, writes[early:], noticeTime))
	}
	if err != nil {
		return violates(movesLeaveRoom, fmt.Errorf("without moves every replica would have room, but: %w", err))
	}
	return cmp.Or(c.awaitRest(ctx), c.findFilledDisk())
}

// awaitRest waits until replicas and disks have stopped changing, or for the timeout.
func (c *crowd) awaitRest(ctx context.Context) error {
	var last string
	began := time.Now()
	for changed := began; time.Since(changed) < restTime && time.Since(began) < c.Timeout; {
		if err := pace.Sleep(ctx, healthPause); err != nil {
			return err
		}
		c.measureDisks()
		if now := c.describeReplicas(ctx); now != last {
			last = now
			changed = time.Now()
		}
	}
	return nil
}

// describeReplicas returns a text that changes while replicas are moved.
func (c *crowd) describeReplicas(ctx context.Context) string {
	var text strings.Builder
	partitions, err := c.partitions(ctx, "")
	fmt.Fprintln(&text, err)
	for _, p := range partitions {
		fmt.Fprintln(&text, p.Shard, p.Replicas, len(p.InSync))
	}
	for _, n := range c.Nodes() {
		space := c.crowded.Space(n)
		fmt.Fprintln(&text, (space.Free-space.LogGrowth)>>20)
	}
	return text.String()
}

// grow may add a node, and then removes the ballast. Nothing may stay unrepaired after that.
func (c *crowd) grow(ctx context.Context) error {
	if len(c.Nodes()) < maxCrowdedNodes && c.findStranded(ctx) != nil && c.rnd.IntN(3) > 0 {
		c.Record("crowd: a new node for the repairs", "", nil)
		if err := cmp.Or(c.startNode(ctx, 0), c.awaitRest(ctx), c.judgeRepairs(ctx)); err != nil {
			return fmt.Errorf("with a new node: %w", err)
		}
	}
	for _, n := range c.Nodes() {
		c.crowded.SetBallast(n, 0)
	}
	if err := c.await(ctx, c.findStranded); err != nil {
		return violates(whatFitsIsRepaired, fmt.Errorf("without ballast: %w", err))
	}
	return nil
}

// finishDecommission waits for the operation that began while the disks were full, and removes its node.
func (c *crowd) finishDecommission(ctx context.Context) error {
	if c.leaving == nil {
		return nil
	}
	err := c.await(ctx, func(ctx context.Context) error {
		op, err := c.decommission(ctx)
		if err == nil && op.State != cluster.OpDone {
			return errors.New(describeOperation(op))
		}
		return err
	})
	if err != nil {
		return violates(operationsEnd, err)
	}
	defer c.Remove(c.leaving)
	return c.leaving.Halt(false, c.rnd)
}

// decommission returns the operation of the node that is leaving.
func (c *crowd) decommission(ctx context.Context) (httpapi.Operation, error) {
	var ops []httpapi.Operation
	if err := c.Get(ctx, c.staying()[0], "/ops", &ops); err != nil {
		return httpapi.Operation{}, err
	}
	for _, op := range ops {
		if op.Kind == cluster.OpDecommission && op.Node == c.leaving.ID() {
			return op, nil
		}
	}
	return httpapi.Operation{}, fmt.Errorf("no operation decommissions %s", c.leaving)
}

// staying returns the running nodes that are not being decommissioned.
func (c *crowd) staying() []torture.Node {
	return slices.DeleteFunc(c.Nodes(), func(n torture.Node) bool { return n == c.leaving })
}

func (c *crowd) describeDisks(ctx context.Context) string {
	all, _ := c.partitions(ctx, "") // without them, the text lacks only the moves
	var disks []string
	for _, n := range c.Nodes() {
		space := c.crowded.Space(n)
		disks = append(disks, fmt.Sprintf("%s has %s of %s free, is full at %s, and was given %s by moves",
			n, mebibytes(space.Free), mebibytes(space.Size), mebibytes(space.MinFree), mebibytes(c.movedBytes(n, all))))
	}
	return strings.Join(disks, "; ")
}

// movedBytes returns the size of the replicas that a node has been given since the disks were filled.
func (c *crowd) movedBytes(n torture.Node, all []health.Partition) (bytes int64) {
	for _, p := range all {
		if slices.Contains(p.Replicas, n.ID()) && !slices.Contains(c.unmoved.replicas[p.TP()], n.ID()) {
			bytes += c.presentBytes(p)
		}
	}
	return bytes
}

func mebibytes(bytes int64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }
