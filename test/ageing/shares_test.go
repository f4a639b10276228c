//go:build ageing

package ageing

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// lastingQueue is a share group that gets state in every round's topic, and is never deleted.
const lastingQueue = lasting + "-queue"

// useShareGroups creates groups, consumes with the first, and deletes them, since they never expire.
// The lasting topic's partitions remember the deletions until the clocks jump.
func (r *round) useShareGroups() {
	r.resetShareGroup(lastingQueue, r.name)
	for i := range (*idsPerRound + 1) / 2 {
		group := r.newName()
		if r.resetShareGroup(group, r.name, lasting); i == 0 {
			r.step("consume in a share group", 4, func(ctx context.Context) error { return r.consumeShared(ctx, group) })
		}
		r.step("delete a share group", 1, func(ctx context.Context) error {
			_, err := r.adm.DeleteGroup(ctx, group)
			return ignore(kerr.GroupIDNotFound, err)
		})
	}
}

func (r *round) resetShareGroup(group string, topics ...string) {
	var offsets kadm.Offsets
	for _, topic := range topics {
		for p := range int32(3) {
			offsets.AddOffset(topic, p, 0, -1)
		}
	}
	r.step("reset a share group", 1, func(ctx context.Context) error {
		// kgo would send every attempt to the first coordinator. A description makes it find the current one.
		_, _ = r.adm.DescribeShareGroups(ctx, group)
		results, err := r.adm.AlterShareGroupOffsets(ctx, group, offsets)
		return errors.Join(err, results.Error())
	})
}

func (r *round) consumeShared(ctx context.Context, group string) error {
	client, err := r.connect(kgo.ShareGroup(group), kgo.ConsumeTopics(r.name, lasting), kgo.ShareMaxRecords(4), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	fetches := client.PollFetches(ctx)
	for i, record := range fetches.Records() {
		record.Ack([]kgo.AckStatus{kgo.AckRelease, kgo.AckAccept, kgo.AckReject}[i%3])
	}
	return errors.Join(fetches.Err(), client.FlushAcks(ctx))
}
