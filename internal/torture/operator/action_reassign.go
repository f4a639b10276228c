package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/torture"
)

// plan has the nodes for partitions of one topic. nil cancels a partition's reassignment.
type plan map[int32][]int32

// generate makes a plan for all partitions on some of the nodes, as kafka-reassign-partitions does.
// Sometimes they all get the same nodes.
func (o *operator) generate(partitions []health.Partition) (plan, error) {
	nodes, factor := shuffled(o.rnd, o.large()), len(partitions[0].Replicas)
	if len(nodes) < factor {
		return nil, torture.ErrNotNow
	}
	nodes = nodes[:factor+o.rnd.IntN(len(nodes)-factor+1)]
	p, same := plan{}, o.rnd.IntN(2) == 0
	for _, partition := range partitions {
		if p[partition.Partition] = slices.Clone(nodes[:factor]); !same {
			shuffled(o.rnd, nodes)
		}
	}
	return p, nil
}

func (o *operator) execute(ctx context.Context, t *topic, p plan) error {
	client, err := o.Kafka()
	if err != nil {
		return err
	}
	defer client.Close()
	responses, err := kadm.NewClient(client).AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{t.name: p})
	return cmp.Or(err, responses.Error())
}

// submit executes a new plan once or twice. It also returns the partitions as they were before.
func (o *operator) submit(ctx context.Context) (t *topic, before []health.Partition, p plan, err error) {
	if t, before, err = o.pickTopic(ctx); err == nil {
		p, err = o.generate(before)
	}
	for times := 1 + o.rnd.IntN(2); err == nil && times > 0; times-- {
		err = o.execute(ctx, t, p)
	}
	return t, before, p, err
}

func (o *operator) submitPlan(ctx context.Context) error {
	_, _, _, err := o.submit(ctx)
	return err
}

// cancelOne tries to cancel one partition's reassignment while it runs.
func (o *operator) cancelOne(ctx context.Context, t *topic, p health.Partition) error {
	return cmp.Or(pace.Sleep(ctx, time.Duration(o.rnd.IntN(1500))*time.Millisecond), o.execute(ctx, t, plan{p.Partition: nil}))
}

func (o *operator) cancelPlan(ctx context.Context) error {
	t, before, _, err := o.submit(ctx)
	if err != nil {
		return err
	}
	return o.cancelOne(ctx, t, pick(o.rnd, before))
}

// verifyPlan checks what kafka-reassign-partitions --verify does, and that an accepted cancellation
// has an effect.
func (o *operator) verifyPlan(ctx context.Context) error {
	t, before, p, err := o.submit(ctx)
	if err != nil {
		return err
	}
	cancelled := int32(-1)
	if one := pick(o.rnd, before); o.cancelOne(ctx, t, one) == nil {
		cancelled, p[one.Partition] = one.Partition, one.Replicas
	}
	if err := o.inspect(ctx); err != nil {
		return err
	}
	after, err := o.partitions(ctx, t.name)
	for _, got := range after {
		if want := p[got.Partition]; !slices.Equal(got.Replicas, want) {
			return violates(requestsHold, fmt.Errorf("%s is on %v, want %v (cancelled: %t)", got.TP(), got.Replicas, want, got.Partition == cancelled))
		}
	}
	return err
}
