package proxy_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// A share consumer reads from three leaders, and then from two. The gateway wastes no delivery.
func TestShareGroup(t *testing.T) {
	t.Parallel()
	const partitions, records = 6, 60
	c := testcluster.Start(t, 3, nil)
	addr, _ := gateway(t, c, nil)
	client := through(t, addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, partitions, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	led(t, kadm.NewClient(client), "t", partitions)
	start := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: "t"}}}
	for p := range int32(partitions) {
		start.Topics[0].Partitions = append(start.Topics[0].Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p})
	}
	testwait.True(t, "the group to start at 0", func() bool {
		resp, err := start.RequestWith(ctx, client)
		return err == nil && resp.ErrorCode == 0
	})
	consumer := through(t, addr, kgo.ShareGroup("g"), kgo.ConsumeTopics("t"), kgo.ShareMaxRecords(4), kgo.ShareMaxRecordsStrict(), kgo.FetchMaxWait(200*time.Millisecond))
	seen := map[string]bool{}
	round := func(total int, steady bool) {
		var all []*kgo.Record
		for i := len(seen); i < total; i++ {
			all = append(all, &kgo.Record{Topic: "t", Partition: int32(i % partitions), Value: fmt.Append(nil, i)})
		}
		if err := client.ProduceSync(ctx, all...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		testwait.For(t, "all records to be accepted", func() error {
			brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			defer cancel()
			got := consumer.PollFetches(brief).Records()
			for _, r := range got {
				if len(got) > 4 || steady && r.DeliveryCount() != 1 {
					t.Errorf("record %s is one of %d, in delivery %d", r.Value, len(got), r.DeliveryCount())
				}
				seen[string(r.Value)] = true
				r.Ack(kgo.AckAccept)
			}
			if done := acceptedBy(ctx, client, "g"); len(seen) != total || done != int64(total) {
				return fmt.Errorf("%d records were seen, and %d are done", len(seen), done)
			}
			return nil
		})
	}
	round(records, true)
	described, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}}).RequestWith(ctx, client)
	if err != nil || len(described.Groups[0].Members) != 1 {
		t.Errorf("%+v, %v", described, err)
	}
	c.Stop(2)
	round(2*records, false)
}

// acceptedBy adds up a share group's start offsets.
func acceptedBy(ctx context.Context, client *kgo.Client, group string) (sum int64) {
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}}).RequestWith(ctx, client)
	if err != nil {
		return -1
	}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			sum += p.StartOffset
		}
	}
	return sum
}
