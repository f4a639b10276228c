package testcluster

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// storing writes the same transactions to the topics "log" and "table", of one partition each.
type storing struct {
	*testing.T
	c      *Cluster
	client *kgo.Client

	mu        sync.Mutex
	committed map[string]map[int64]string // keys by topic and offset
}

func (s *storing) producer(id string) *kgo.Client {
	return s.c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
}

func (s *storing) write(p *kgo.Client, key string) ([]*kgo.Record, error) {
	value := make([]byte, 8<<10)
	records := []*kgo.Record{{Topic: "log", Key: []byte(key), Value: value}, {Topic: "table", Key: []byte(key), Value: value}}
	return records, p.ProduceSync(s.Context(), records...).FirstErr()
}

func (s *storing) begin(p *kgo.Client, key string) []*kgo.Record {
	err := p.BeginTransaction()
	records, failed := s.write(p, key)
	if err != nil || failed != nil {
		s.Errorf("begin with %s: %v, %v", key, err, failed)
	}
	return records
}

func (s *storing) end(p *kgo.Client, how kgo.TransactionEndTry, records []*kgo.Record) {
	if err := p.EndTransaction(s.Context(), how); err != nil {
		s.Errorf("end: %v", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		if how == kgo.TryCommit {
			s.committed[r.Topic][r.Offset] = string(r.Key)
		}
	}
}

// churn runs interleaved transactions on a few keys, and aborts most of them.
func (s *storing) churn(each int) {
	var wg sync.WaitGroup
	for i := range 8 {
		p := s.producer(fmt.Sprint("churn-", i))
		wg.Go(func() {
			for n := 0; n < each && !s.Failed(); n++ {
				s.end(p, n%10 == 0, s.begin(p, fmt.Sprint(n%7)))
			}
		})
	}
	wg.Wait()
}

// check waits until every replica has a last stable offset, -1 for its end, and compares the
// committed records below it. Of "table", the last of each key count.
func (s *storing) check(when, topic string, stable int64) (got Committed) {
	s.Helper()
	for id := int32(1); id <= 3; id++ {
		testwait.True(s.T, fmt.Sprintf("%s on node %d %s", topic, id, when), func() bool {
			ends, err := kadm.NewClient(s.client).ListEndOffsets(s.Context(), topic)
			end := ends[topic][0].Offset
			if err == nil {
				got, err = ReadCommitted(s.Context(), s.client, id, topic, 0)
			}
			return err == nil && got.HighWatermark == end && (got.LastStable == stable || stable < 0 && got.LastStable == end)
		})
		have, want := make(map[string][]int64), make(map[string][]int64)
		for _, r := range got.Records {
			if have[string(r.Key)] = append(have[string(r.Key)], r.Offset); s.committed[topic][r.Offset] == "" {
				s.Fatalf("%s, node %d shows offset %d of %s, which is not committed", when, id, r.Offset, topic)
			}
		}
		for _, offset := range slices.Sorted(maps.Keys(s.committed[topic])) {
			if key := s.committed[topic][offset]; offset >= got.Start && offset < got.LastStable {
				want[key] = append(want[key], offset)
			}
		}
		if !maps.EqualFunc(have, want, func(a, b []int64) bool { return slices.Equal(a, b) || topic == "table" && a[len(a)-1] == b[len(b)-1] }) {
			s.Fatalf("%s, node %d has %v in %s, want %v", when, id, have, topic, want)
		}
	}
	return got
}

func (s *storing) set(topic, name, value string) {
	s.Helper()
	altered, err := kadm.NewClient(s.client).AlterTopicConfigs(s.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, topic)
	if err != nil || altered[0].Err != nil {
		s.Fatal(altered, err)
	}
}

func (s *storing) files(id int32, topic string) []string {
	tp := cluster.TopicPartition{Topic: topic}
	a := s.c.metadata(s.T).await(topic, func(v *cluster.View) bool { return v.Assignments.Get(tp).Slot != 0 }).Assignments.Get(tp)
	return slices.DeleteFunc(s.c.logFiles(id), func(name string) bool {
		return !strings.Contains(name, fmt.Sprintf("/partitions/%d/%d/log/", replicaOn(a, id), a.Slot))
	})
}

// corruptAbortMarker flips a bit in the link of the last one in a segment.
func (s *storing) corruptAbortMarker(name string) (whole string) {
	whole = fileBytes(s.T, name)
	at := 0
	for rest := []byte(whole); len(rest) > 0; {
		b, after, err := record.NextBatch(rest)
		mustSucceed(s.T, err)
		if m, _ := b.Marker(); m.Link != nil {
			at = len(whole) - len(after) - 2
		}
		rest = after
	}
	if at == 0 {
		s.Fatalf("%s has no abort marker", name)
	}
	flipBit(s.T, name, int64(at), 1)
	return whole
}

// TestTransactionsInStorage takes open and aborted transactions through catch-up, repair,
// compaction, verification, DeleteRecords and retention. There are more aborted ones than a
// manifest lists one by one.
func TestTransactionsInStorage(t *testing.T) {
	long(t)
	t.Parallel()
	const slow, away = 1, 3
	c := Start(t, 3, func(cfg *node.Config) {
		cfg.WAL = node.WAL{FileSize: 1 << 20, SizeLimit: 8 << 20}
		cfg.UpkeepInterval, cfg.ReplicaSelector = 200*time.Millisecond, node.ReadRack
		if cfg.NodeID == slow {
			cfg.CompactionRate = 1 << 20 // so that verification compares values, not files
		}
	})
	s := &storing{T: t, c: c, client: c.Client(), committed: map[string]map[int64]string{"log": {}, "table": {}}}
	adm := kadm.NewClient(s.client)
	for topic, policy := range map[string]string{"log": "delete", "table": "compact"} {
		_, err := adm.CreateTopic(t.Context(), 1, 3, map[string]*string{"cleanup.policy": &policy, "segment.bytes": new("262144"),
			"min.cleanable.dirty.ratio": new("0"), "min.compaction.lag.ms": new("9000000000000")}, topic)
		mustSucceed(t, err)
	}
	straddling, open := s.producer("straddling"), s.producer("open")
	s.begin(straddling, "0")
	c.Stop(away)
	s.churn(75)
	opened := s.begin(open, "1")
	s.churn(6)
	s.end(straddling, kgo.TryAbort, nil)
	checkBoth := func(when string) {
		t.Helper()
		for _, r := range opened {
			s.check(when, r.Topic, r.Offset)
		}
		verifyClean(t, c)
	}

	c.Restart(away)
	checkBoth("after the catch-up")
	if c.metric(t, away, "raftsman_catchup_received_bytes_total") <= 0 {
		t.Error("the follower has fetched no segments")
	}

	c.Stop(away)
	name := s.files(away, "log")[1]
	whole := s.corruptAbortMarker(name)
	s.corruptAbortMarker(s.files(away, "table")[1]) // which compaction finds
	c.Restart(away)
	s.check("with a corrupt marker", "log", opened[0].Offset)
	if fileBytes(t, name) != whole {
		t.Error("the segment is not repaired")
	}
	oldest := s.files(2, "table")[0]
	s.set("table", "min.compaction.lag.ms", "0")
	testwait.True(t, "compactions", func() bool {
		return !slices.Contains(s.files(2, "table"), oldest) && filepath.Base(s.files(away, "table")[0]) != filepath.Base(oldest)
	})
	checkBoth("after a compaction")

	deleteBelow := func(offset int64) {
		t.Helper()
		var below kadm.Offsets
		below.AddOffset("log", 0, offset, -1)
		deleted, err := adm.DeleteRecords(t.Context(), below)
		mustSucceed(t, err)
		mustSucceed(t, deleted.Error())
	}
	deleteBelow(300) // inside the straddling transaction, and others
	s.check("after DeleteRecords", "log", opened[0].Offset)
	s.set("log", "retention.bytes", "2000000")
	testwait.True(t, "retention", func() bool {
		starts, err := adm.ListStartOffsets(t.Context(), "log")
		return err == nil && starts["log"][0].Offset > 300
	})
	s.check("after retention", "log", opened[0].Offset)
	_, err := s.write(open, "2")
	mustSucceed(t, err)
	deleteBelow(opened[0].Offset + 1)
	s.check("without the open transaction's first record", "log", opened[0].Offset+1)
	s.end(open, kgo.TryAbort, nil)
	if len(s.check("at the end", "log", -1).Records) == 0 || len(s.check("at the end", "table", -1).Records) == 0 {
		t.Error("no committed record is left to compare")
	}
	verifyClean(t, c)
}
