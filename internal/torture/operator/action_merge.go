package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// mergeShards merges two shards with the same nodes and preferred leader, or all surplus shards.
func (o *operator) mergeShards(ctx context.Context) error {
	if o.rnd.IntN(3) == 0 {
		return o.command(ctx, "shard merge --no-wait")
	}
	partitions, err := o.partitions(ctx, "")
	if err != nil {
		return err
	}
	shards := map[string]int32{} // by their nodes
	for _, p := range shuffled(o.rnd, slices.DeleteFunc(partitions, hasNoShard)) {
		slices.Sort(p.Replicas[1:])
		nodes := fmt.Sprint(p.Replicas)
		if other := shards[nodes]; other != 0 && other != p.Shard {
			return o.command(ctx, "shard merge %d %d --no-wait", other, p.Shard)
		}
		shards[nodes] = p.Shard
	}
	return torture.ErrNotNow
}

// joinShards lets the partitions of a topic give up their own raft groups.
func (o *operator) joinShards(ctx context.Context) error {
	for _, t := range shuffled(o.rnd, o.ledger.live()) {
		if partitions, err := o.partitions(ctx, t.name); err != nil || !slices.ContainsFunc(partitions, hasNoShard) {
			continue
		}
		if err := o.command(ctx, "topic alter %s --delete-config raftsman.shared", t.name); err != nil {
			return err
		}
		return o.command(ctx, "shard merge --topic %s --no-wait", t.name)
	}
	return torture.ErrNotNow
}

func hasNoShard(p health.Partition) bool { return p.Shard == 0 }

// beginMerge may request a merge, and returns at about the time when it starts. A merge needs all
// replicas to start, so only a node that is halted now can miss it.
func (o *operator) beginMerge(ctx context.Context) {
	if o.step(ctx, pick(o.rnd, merges)) == nil {
		_ = pace.Sleep(ctx, time.Duration(o.rnd.IntN(1<<o.rnd.IntN(10)))*time.Millisecond) // the next step fails with ctx
	}
}
