//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// fillDisks writes to small, unequal disks until it is refused, perhaps while a node is down. A new group
// must then read, and a shorter retention or the topic's deletion must bring writes back.
func (o *operator) fillDisks(ctx context.Context) (err error) {
	t := o.newTopic(o.TopicPrefix + "-filling")
	t.partitions, t.deleting = 2, true // the inspection deletes it
	err = o.command(ctx, "topic create %s -p 2 -r 3 -c retention.ms=-1 -c segment.bytes=%d -c raftsman.shared=%t",
		t.name, pick(o.rnd, []int{1 << 20, 1 << 30}), o.rnd.IntN(2) == 0)
	if err = cmp.Or(err, o.exercise(ctx, t), o.await(ctx, o.followRemedies)); err != nil {
		return err
	}
	unlimit := o.impairable.LimitDisks(o.rnd)
	defer func() { err = cmp.Or(err, violates(spaceIsKept, unlimit())) }()
	_ = pace.Sleep(ctx, noticeTime) // the next step fails with ctx
	back := func() error { return nil }
	if n := pick(o.rnd, o.Nodes()); o.rnd.IntN(2) == 0 {
		if err := n.Halt(false, o.rnd); err != nil {
			return err
		}
		back = n.Start
	}
	if err := errors.Join(o.fillAndFree(ctx, t), back()); err != nil {
		return err
	}
	return violates(noFalseAlarm, o.await(ctx, o.followRemedies))
}

func (o *operator) fillAndFree(ctx context.Context, t *topic) error {
	if err := cmp.Or(o.fill(ctx, t), violates(partitionsWork, o.readAsNewGroup(ctx, t))); err != nil {
		return err
	}
	remedy := pick(o.rnd, []string{"topic alter %s -c retention.ms=1000 --accept-loss", "topic delete %s --yes"})
	if err := cmp.Or(o.command(ctx, remedy, t.name), o.exerciseOldPartitions(ctx)); err != nil {
		return violation{remediesWork, fmt.Errorf("after %s: %w", fmt.Sprintf(remedy, t.name), err)}
	}
	return nil
}

// fill writes until it is stuck.
func (o *operator) fill(ctx context.Context, t *topic) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := o.producer(ctx, kgo.DisableIdempotentWrite(), kgo.ProducerBatchMaxBytes(256<<10))
	if err != nil {
		return err
	}
	reports := o.watchHealth(ctx, nil)
	defer reports.stop()
	value := []byte(t.mark + strings.Repeat(".", floodRecordBytes))
	for err == nil {
		var records []*kgo.Record
		for i := range int32(16) {
			records = append(records, &kgo.Record{Topic: t.name, Partition: i % 2, Value: value})
		}
		err = patiently(ctx, func(ctx context.Context) error { return client.ProduceSync(ctx, records...).FirstErr() })
	}
	return reports.findCalm(fmt.Errorf("the producer is stuck: %w", err))
}

// readAsNewGroup reads some records and commits.
func (o *operator) readAsNewGroup(ctx context.Context, t *topic) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := o.producer(ctx, kgo.ConsumeTopics(t.name), kgo.ConsumerGroup(fmt.Sprint(t.name, o.ledger.created)), kgo.DisableAutoCommit())
	if err != nil {
		return err
	}
	for client.PollFetches(ctx).NumRecords() == 0 {
		if ctx.Err() != nil {
			return fmt.Errorf("a new group reads nothing of %s", t.name)
		}
	}
	return o.await(ctx, client.CommitUncommittedOffsets)
}
