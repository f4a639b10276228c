package testcluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/delivery/redrive"
	"github.com/raftsman/raftsman/internal/model/config"
	sharestate "github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// withoutLetters removes the queue's dead-letter topic.
func (q letterQueue) withoutLetters() letterQueue {
	q.configure(map[string]string{config.ShareOffsetReset: "earliest", config.ShareDeliveryLimit: "2", config.ShareHeartbeatInterval: "100"})
	q.Sync()
	return q
}

// delivers checks that a new worker gets exactly these offsets.
func (q letterQueue) delivers(rejects func(*kgo.Record) bool, want ...int64) {
	q.t.Helper()
	worker := q.worker()
	defer worker.Close()
	if got := q.work(worker, len(want), rejects); !slices.Equal(got, want) {
		q.t.Fatalf("delivered %v, want %v", got, want)
	}
}

func (q letterQueue) awaitRedrivable(want int64) {
	q.t.Helper()
	testwait.For(q.t, "the dropped jobs", func() error {
		positions := clientutil.ShareOffsets(q.t.Context(), q.admin, []string{q.name})[q.name].Positions(nil, nil)
		clientutil.AddShareReports(q.t.Context(), q.client, q.name, positions)
		if sum := clientutil.SumShareReports(positions); sum == nil || sum.Unknown > 0 || *sum.Redrivable != want {
			return fmt.Errorf("%+v, want %d", sum, want)
		}
		return nil
	})
}

func TestRedriveOfDroppedJobs(t *testing.T) {
	t.Parallel()
	q := startLetterCluster(t).filledLetterQueue("jobs", 1, 4, false).withoutLetters()
	q.fail(kgo.AckRelease)
	q.awaitRedrivable(4)
	for id := int32(1); id <= 3; id++ {
		q.Stop(id)
		q.Restart(id)
	}
	q.redrives("--topic jobs", 0, "jobs 0 4 4 0", "add --execute")
	q.redrives("--execute --brokers "+q.startKafkaGateway(), 0, "jobs 0 4 4 0")
	q.redrives("--execute", 0, "no dropped jobs")
	q = q.letterQueue("jobs", false).withoutLetters() // waits for the preferred leader
	q.delivers(func(r *kgo.Record) bool { return r.Offset != 2 }, 0, 1, 2, 3)

	_, err := q.admin.DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 1}}})
	mustSucceed(t, err)
	q.awaitRedrivable(2)

	// Jobs that were dropped earlier return together with the letters.
	q = q.letterQueue("jobs", false)
	q.redrives("", 0, "jobs 0 0 2 0 0 0 0 0 0 2") // the dead-letter topic does not exist yet
	q.redrives("--dead-letter-topic misspelt", exitcode.Failed, "does not exist")
	q.createDestination(1)
	q.write("jobs", 2)
	q.delivers(func(r *kgo.Record) bool { return r.Offset == 5 }, 4, 5)
	q.redrives("--execute", 0, "jobs 0 1 3 0 0 0 0 0 0 2")
	q.delivers(nil, 1, 3, 5)
	q.redrives("--execute", 0, "has no letters")
}

func TestRedriveWithAPartitionDown(t *testing.T) {
	t.Parallel()
	q := startLetterCluster(t).filledLetterQueue("jobs", 1, 4, false).withoutLetters()
	q.fail(kgo.AckReject)
	q.awaitRedrivable(4)
	_, err := q.admin.CreateTopic(t.Context(), 1, 1, nil, "solo")
	mustSucceed(t, err)
	testwait.For(t, "the group's start in the second topic", func() error {
		return clientutil.SetShareOffsets(t.Context(), q.client, q.name, kadm.Offsets{"solo": {0: {Topic: "solo"}}})
	})
	q.Stop(q.assignment("solo", 0).Replicas[0].Node)

	q.redrives("--topic jobs", 0, "jobs 0 4 4 0")
	q.redrives("--execute", exitcode.Failed, "jobs 0 4 4 0", "solo/0: the partition's leader")
	q.redrives("--topic jobs", 0, "no dropped jobs")
}

func TestRedriveOfMoreJobsThanAreListed(t *testing.T) {
	t.Parallel()
	const listed, jobs = sharestate.MaxDropped - 1, sharestate.MaxDropped + 9
	s := startLetterCluster(t)
	s.create("jobs", 1)
	for range 2 * jobs {
		s.client.Produce(t.Context(), &kgo.Record{Topic: "jobs"}, nil)
	}
	mustSucceed(t, s.client.Flush(t.Context()))
	q := s.letterQueue("jobs", false).withoutLetters()
	work := func(n int, rejects func(*kgo.Record) bool) []int64 {
		worker := q.worker()
		defer worker.Close()
		return q.work(worker, n, rejects)
	}
	work(2*jobs, func(r *kgo.Record) bool { return r.Offset%2 == 0 })
	q.redrives("", 0, "among 19 offsets from 0 on; --repeat-finished")
	q.redrives("--execute", exitcode.Refused, fmt.Sprintf("jobs 0 %d %[1]d 0", listed), "--repeat-finished")
	if got := work(listed, nil); got[0] != 20 || slices.ContainsFunc(got, func(offset int64) bool { return offset%2 == 1 }) {
		t.Fatalf("finished jobs were delivered, from offset %d", got[0])
	}
	q.redrives("--execute --repeat-finished", 0, "finished jobs: 19")
	work(19, nil)
	q.redrives("--execute", 0, "no dropped jobs")
}

func TestDroppedJobsReachMirror(t *testing.T) {
	t.Parallel()
	q := startLetterCluster(t).filledLetterQueue("jobs", 1, 4, false).withoutLetters()
	copied := letterQueue{startTiered(t, 1), "jobs"}
	copied.copyFrom(q.sharded, "")
	q.delivers(func(r *kgo.Record) bool { return r.Offset != 0 }, 0, 1, 2, 3)
	copied.awaitRedrivable(3)
	copied.redrives("--execute", exitcode.Refused, "redrive in the source cluster")
	q.redrives("--execute", 0)
	q.delivers(func(r *kgo.Record) bool { return r.Offset == 2 }, 1, 2, 3)
	copied.awaitRedrivable(1)

	copied.putKey("topics/jobs", `{"mirror":{"state":"promoted"}}`)
	testwait.For(t, "the redrive after the promotion", func() error {
		_, err := redrive.Run(t.Context(), copied.client, redrive.Options{Group: "jobs", Execute: true})
		return err
	})
	copied.delivers(nil, 2)
}

func TestDroppedJobsSurviveSplitsAndMerges(t *testing.T) {
	t.Parallel()
	s := startLetterCluster(t)
	q := s.filledLetterQueue("jobs", 6, 2, false).withoutLetters()
	q.fail(kgo.AckReject)
	first := s.assignment("jobs", 0)
	transfer := func(id string, node int32) {
		s.mustOperate(id, fmt.Sprintf(`{"kind":"transfer","topic":"jobs","partition":0,"node":%d}`, node))
	}
	transfer("split", first.Replicas[1].Node)
	split := s.assignment("jobs", 0)
	q.awaitRedrivable(12)
	transfer("back", first.Replicas[0].Node)
	s.mustOperate("merge", fmt.Sprintf(`{"kind":"merge","shards":[%d,%d]}`, first.Shard, split.Shard))
	if merged := s.assignment("jobs", 0); split.Shard == first.Shard || merged.Shard == split.Shard {
		t.Fatalf("the partition was in the shards %d, %d and %d", first.Shard, split.Shard, merged.Shard)
	}
	q.redrives("--execute --topic jobs:0", 0, "jobs 0 2 2 0")
	q.awaitRedrivable(10)
}
