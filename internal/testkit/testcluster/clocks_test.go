package testcluster

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

const eightDays = 8 * 24 * time.Hour

// skewed is a cluster whose clocks can be set. Its topic t has LogAppendTime.
type skewed struct {
	*Cluster
	t    *testing.T
	adm  *kadm.Client
	skew [4]atomic.Int64 // by node id
}

func startSkewed(t *testing.T, nodes int, replicas int16) *skewed {
	s := &skewed{t: t}
	s.Cluster = Start(t, nodes, func(cfg *node.Config) {
		skew := &s.skew[cfg.NodeID]
		cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
		cfg.UpkeepInterval, cfg.Groups.OffsetsRetentionCheck, cfg.Groups.TopicPartitions = 100*time.Millisecond, 100*time.Millisecond, 1
	})
	s.adm = s.admin(t)
	_, err := s.adm.CreateTopic(t.Context(), 1, replicas, map[string]*string{"message.timestamp.type": text("LogAppendTime")}, "t")
	mustSucceed(t, err)
	return s
}

func (s *skewed) set(skew time.Duration, nodes ...int32) {
	for _, id := range nodes {
		s.skew[id].Store(int64(skew))
	}
}

// use adds a record and a producer, and commits an offset.
func (s *skewed) use() {
	s.write(s.t, "t", 0, 1, 1)
	testwait.For(s.t, "a commit", func() error {
		return s.adm.CommitAllOffsets(s.t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1, LeaderEpoch: -1}}})
	})
}

func (s *skewed) awaitState(start, producers, offsets int) {
	s.t.Helper()
	testwait.For(s.t, "the log start, producers and offsets", func() error {
		starts, startsErr := s.adm.ListStartOffsets(s.t.Context(), "t")
		known, _ := s.adm.DescribeProducers(s.t.Context(), kadm.TopicsSet{"t": {0: {}}})
		committed, _ := s.adm.FetchOffsets(s.t.Context(), "g")
		return wantText(fmt.Sprint(startsErr, starts["t"][0].Offset, len(known.SortedProducers()), len(committed)), fmt.Sprint(nil, start, producers, offsets))
	})
}

func TestOneWrongClockDeletesNothing(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int16{1, 3} {
		s, uses := startSkewed(t, 3, replicas), 0
		for id := int32(1); id <= 3; id++ {
			for i, direction := range []string{"behind", "ahead"} {
				s.set(time.Duration(2*i-1)*eightDays, id)
				s.use()
				uses++
				s.awaitFinding(t, id%3+1, "node-clock-off", fmt.Sprintf("node %d is 8d %s", id, direction))
				expect.That(strings.Count(s.read(t, id%3+1, "/health.json"), "node-clock-off")).Is(t, 1)
				s.awaitState(0, uses, 1)
			}
			s.set(0, id)
			for asked := int32(1); asked <= 3; asked++ {
				s.awaitHealthy(t, asked)
			}
		}

		s.Etcd.Cut()
		s.set(eightDays, 1, 2, 3)
		s.awaitState(uses, 0, 0)
		s.Etcd.Resume(t)
	}
}

// Neither of two nodes that restart with different clocks can tell which is right.
func TestClocksWithoutAMajority(t *testing.T) {
	t.Parallel()
	s := startSkewed(t, 2, 2)
	s.use()
	s.Stop(1)
	s.Stop(2)
	s.set(eightDays, 1)
	s.StartAll()
	s.awaitState(0, 1, 1)
	s.awaitFinding(t, 2, "clocks-differ", "by 8d")
	s.awaitState(0, 1, 1)
	s.set(eightDays, 2)
	s.awaitState(1, 0, 0)
}

func TestRetentionOnANodeThatRestartsAloneWithAWrongClock(t *testing.T) {
	t.Parallel()
	s := startSkewed(t, 3, 1)
	_, err := s.adm.CreateTopic(t.Context(), 6, 1, map[string]*string{"retention.ms": text("8000")}, "short")
	mustSucceed(t, err)
	s.write(t, "t", 0, 1, 1)
	s.write(t, "short", 0, 6, 6)
	id := s.inSync(t, "t", 1)
	s.Stop(id%3 + 1)
	s.Stop((id+1)%3 + 1)
	s.set(eightDays, id)
	s.awaitFinding(t, id, "node-clock-off", "8d ahead")
	s.Stop(id)
	s.Restart(id)
	adm := kadm.NewClient(s.Client(kgo.SeedBrokers(s.Kafka[id-1]), kgo.RequestRetries(0)))
	testwait.True(t, "retention", func() (expired bool) {
		starts, _ := adm.ListStartOffsets(t.Context(), "short") // the other nodes' partitions fail
		starts.Each(func(o kadm.ListedOffset) { expired = expired || o.Offset == 1 })
		return expired
	})
	starts, err := adm.ListStartOffsets(t.Context(), "t")
	expect.That(err, starts.Error(), starts["t"][0].Offset).Is(t, nil, nil, int64(0))
}
