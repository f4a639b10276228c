package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/torture"
)

// shareGroup is one life of the operator's share group, which never fetches. Its first step creates it.
type shareGroup struct {
	name     string
	topic    *topic
	starts   map[int32]int64 // of the last reset
	original int32           // partitions of the topic at the group's first inspection, or 0 before it
	deleting bool
	unsure   bool // a step has failed, or a disaster may have undone it
}

// added reports whether a partition is newer than the group, so that it starts at its log start. Growth
// before the first inspection may have come first or last; then it counts as added if it has a start.
func (g *shareGroup) added(partition int32, hasStart bool) bool {
	return partition >= g.original && g.starts != nil || partition >= int32(g.topic.partitions) && hasStart
}

func (o *operator) joinShareGroup(ctx context.Context) error {
	return o.changeShareGroup(ctx, o.joinAndLeave)
}

func (o *operator) resetShareGroup(ctx context.Context) error {
	return o.changeShareGroup(ctx, o.resetStarts)
}

func (o *operator) deleteShareGroup(ctx context.Context) error {
	return o.changeShareGroup(ctx, func(ctx context.Context, k *kgo.Client) error {
		if o.share.starts == nil { // only a start offset shows whether state is left
			if err := o.resetStarts(ctx, k); err != nil {
				return err
			}
		}
		o.share.deleting = true
		return o.deleteGroup(ctx, k)
	})
}

type shareRequest func(context.Context, *kgo.Client) error

func (o *operator) changeShareGroup(ctx context.Context, change shareRequest) error {
	if live := o.ledger.live(); o.share == nil && len(live) > 0 && o.HasShareGroups() {
		o.share = &shareGroup{name: o.TopicPrefix + "-ledger-queue", topic: pick(o.rnd, live)}
	}
	if o.share == nil || o.share.deleting || o.share.topic.deleting {
		return torture.ErrNotNow
	}
	k, err := o.Kafka()
	if err == nil {
		defer k.Close()
		err = change(ctx, k)
	}
	o.share.unsure = o.share.unsure || err != nil || o.inDisaster
	return err
}

// joinAndLeave waits for an assignment, for which the coordinator creates the partitions' state.
func (o *operator) joinAndLeave(ctx context.Context, k *kgo.Client) error {
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: o.share.name, MemberID: "operator", SubscribedTopicNames: []string{o.share.topic.name}}
	for {
		resp, err := req.RequestWith(ctx, k)
		if err != nil {
			return err
		}
		if resp.ErrorCode != 0 || req.MemberEpoch < 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		if req.MemberEpoch = resp.MemberEpoch; resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0 {
			req.MemberEpoch = -1
		}
		_ = pace.Sleep(ctx, 250*time.Millisecond) // the next request fails with ctx
	}
}

func (o *operator) resetStarts(ctx context.Context, k *kgo.Client) error {
	g, ends := o.share, o.share.topic.ends()
	var offsets kadm.Offsets
	g.starts = map[int32]int64{}
	for p := range int32(max(g.topic.partitions, len(ends))) {
		g.starts[p] = o.rnd.Int64N(ends[p] + 1)
		offsets.AddOffset(g.topic.name, p, g.starts[p], -1)
	}
	results, err := kadm.NewClient(k).AlterShareGroupOffsets(ctx, g.name, offsets)
	return cmp.Or(err, results.Error())
}

func (o *operator) deleteGroup(ctx context.Context, k *kgo.Client) error {
	if _, err := kadm.NewClient(k).DeleteGroup(ctx, o.share.name); !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	return nil
}

// inspectShareGroup repeats unsure steps, and checks the result. It creates a deleted group again,
// which would inherit any state that the partitions have kept.
func (o *operator) inspectShareGroup(ctx context.Context) error {
	g := o.share
	if g == nil {
		return nil
	}
	k, err := o.Kafka()
	if err != nil {
		return err
	}
	defer k.Close()
	require := func(r rule, what string, request shareRequest) {
		if err != nil {
			return
		}
		if err = o.await(ctx, func(ctx context.Context) error { return request(ctx, k) }); err != nil {
			err = violates(r, fmt.Errorf("%s share group %s: %w", what, g.name, err))
		}
	}
	if g.unsure && !g.topic.deleting {
		if require(requestsHold, "reset", o.resetStarts); g.deleting {
			require(requestsHold, "delete", o.deleteGroup)
		}
	}
	g.original = cmp.Or(g.original, int32(len(g.topic.ends()))) // the inspection has written to all
	switch g.unsure = false; {
	case g.topic.deleting:
	case g.deleting:
		require(noLeftovers, "list the deleted", o.findGroup)
		require(requestsHold, "join", o.joinAndLeave)
	default:
		require(requestsHold, "describe", o.findWrongStarts)
		return err
	}
	g.starts = nil
	require(noLeftovers, "after a deletion, describe", o.findWrongStarts)
	require(requestsHold, "delete", o.deleteGroup)
	o.share = nil
	return err
}

func (o *operator) findGroup(ctx context.Context, k *kgo.Client) error {
	groups, err := kadm.NewClient(k).ListGroups(ctx)
	if g, listed := groups[o.share.name]; listed {
		return fmt.Errorf("it is %s", g.State)
	}
	return err
}

func (o *operator) findWrongStarts(ctx context.Context, k *kgo.Client) error {
	g := o.share
	groups, err := kadm.NewClient(k).DescribeShareGroupOffsets(ctx, g.name)
	if err = cmp.Or(err, groups.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	missing := len(g.starts)
	for _, got := range groups[g.name].Offsets.Sorted() {
		want := int64(-1)
		if start, reset := g.starts[got.Partition]; reset {
			want, missing = max(start, g.topic.starts[got.Partition]), missing-1
		} else if !g.deleting && g.added(got.Partition, got.StartOffset >= 0) {
			want = g.topic.starts[got.Partition]
		}
		if got.Err != nil || got.StartOffset != want {
			return errors.Join(fmt.Errorf("%s/%d starts at %d, want %d", got.Topic, got.Partition, got.StartOffset, want), got.Err)
		}
	}
	if missing > 0 {
		return fmt.Errorf("%d partitions have no start offset", missing)
	}
	return nil
}
