package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A queue is a cluster with the topics and the group of docs/queue-workers.md. Each node leads one partition of the jobs.
type queue struct {
	*cluster
	ends [3]int64 // by partition
}

// startQueue takes group settings that replace the manual's. Sessions are short, because a dead member keeps its partitions.
func startQueue(t *testing.T, settings string) *queue {
	t.Helper()
	q := &queue{cluster: startCluster(t)}
	manual := readPage(t, "queue-workers.md")
	for _, line := range manual.commands("") {
		manual.run(q.cluster, line)
	}
	_, err := q.adm.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{
		{Name: "group.share.min.session.timeout.ms", Value: new("3000")},
		{Name: "group.share.min.heartbeat.interval.ms", Value: new("300")},
	})
	check(t, err)
	waitFor(t, "the group's settings", time.Minute, func() error {
		_, err := q.shell("raftsman group config set workers share.session.timeout.ms=3000 share.heartbeat.interval.ms=300 " + settings)
		return err
	})
	waitFor(t, "three different leaders", longWait, func() error {
		topics, err := q.adm.ListTopics(t.Context(), "jobs")
		var leaders []int32
		topics.EachPartition(func(p kadm.PartitionDetail) { leaders = append(leaders, p.Leader) })
		if slices.Sort(leaders); !slices.Equal(leaders, []int32{1, 2, 3}) {
			return cmp.Or(err, fmt.Errorf("the leaders are %v", leaders))
		}
		return nil
	})
	return q
}

// put writes jobs to the partitions in turn, beginning with partition 0.
func (q *queue) put(jobs ...string) {
	q.t.Helper()
	var records []*kgo.Record
	for i, job := range jobs {
		p := i % len(q.ends)
		records = append(records, &kgo.Record{Topic: "jobs", Partition: int32(p), Value: []byte(job)})
		q.ends[p]++
	}
	check(q.t, q.cl.ProduceSync(q.t.Context(), records...).FirstErr())
}

// awaitEmpty waits until every job is accepted or has its dead letter.
func (q *queue) awaitEmpty(limit time.Duration) {
	q.t.Helper()
	waitFor(q.t, "an empty queue", limit, func() error {
		described, err := q.adm.DescribeShareGroupOffsets(q.t.Context(), "workers")
		if _, ok := errors.AsType[*kadm.ShardErrors](err); ok { // for this request, franz-go never forgets a dead coordinator
			q.cl.Close()
			q.openClients()
		}
		for p, end := range q.ends {
			if o, _ := described["workers"].Offsets.Lookup("jobs", int32(p)); o.StartOffset != end || o.Lag != 0 {
				return cmp.Or(err, fmt.Errorf("partition %d is at offset %d of %d, with a lag of %d", p, o.StartOffset, end, o.Lag))
			}
		}
		return nil
	})
}

// wantDeadLetters checks the values in the dead-letter topic.
func (q *queue) wantDeadLetters(want ...string) {
	q.t.Helper()
	ctx, cancel := context.WithTimeout(q.t.Context(), longWait)
	defer cancel()
	var ends kadm.ListedOffsets
	check(q.t, until(ctx, func() (err error) {
		ends, err = q.adm.ListEndOffsets(ctx, "dlq.jobs")
		return cmp.Or(err, ends.Error())
	}))
	letters := 0
	ends.Each(func(end kadm.ListedOffset) { letters += int(end.Offset) })
	var got []string
	for reader := q.Client(kgo.ConsumeTopics("dlq.jobs")); len(got) < letters; check(q.t, ctx.Err()) {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		q.t.Errorf("%d dead letters, want %v: %s", len(got), want, tail(fmt.Sprint(got)))
	}
}
