package mirror_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// sealAlone seals the topics a* for a switch without a standby, and waits until that is complete.
func (s *site) sealAlone() (unseal func()) {
	s.t.Helper()
	const step = `{"step":%q,"switch":{"id":"x/1","peer":"a"},"mirror":{"from":[%q],"topics":["a*"],"cluster_id":"standby"}}`
	s.post("a/switch", fmt.Sprintf(step, switchover.Seal, s.Brokers()[0]), `"sealed"`)
	s.key("mirrors/a", `"ends"`)
	return func() {
		s.post("a/switch", fmt.Sprintf(step, switchover.Unseal, s.Brokers()[0]), `"force"`)
		s.key("mirrors/a", `"promoted":true`)
	}
}

// commitsAt repeats a commit at a node until it has a result. An unexpected success fails the test.
func (s *site) commitsAt(id int32, name, topic string, want error) {
	s.t.Helper()
	client := s.Client(kgo.SeedBrokers(s.Brokers()[id-1]), kgo.MaxVersions(kversion.V3_4_0()))
	defer client.Close()
	testwait.For(s.t, "the coordinator", func() error {
		resp, err := (&kmsg.OffsetCommitRequest{Group: name, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}},
		}}).RequestWith(s.t.Context(), client.SeedBrokers()[0])
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		if errors.Is(err, want) {
			return nil
		}
		if err == nil {
			s.t.Fatalf("an offset of %s was committed, want %v", topic, want)
		}
		return err
	})
}

func TestCoordinatorSealNeedsNoMetadata(t *testing.T) {
	t.Parallel()
	etcd, err := testcluster.NewRelay("")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(etcd.Close)
	s := startSite(t, 3, func(cfg *node.Config) {
		testcluster.ShortLease(cfg)
		if cfg.Groups.TopicReplicationFactor, cfg.DrainTimeout = 1, -1; cfg.NodeID == 3 {
			etcd.Aim(strings.TrimPrefix(cfg.Etcd.Endpoints[0], "http://"))
			cfg.Etcd.Endpoints = []string{"http://" + etcd.Addr()}
		}
	})
	s.must((&kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "a", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1}}},
	}}}).RequestWith(t.Context(), s.Client()))
	s.create("other")
	name, tries := "", 0
	testwait.True(t, "a group on node 3", func() bool {
		name, tries = fmt.Sprint("g", tries), tries+1
		return s.admin.FindGroupCoordinators(t.Context(), name)[name].NodeID == 3
	})
	s.commitsAt(3, name, "a", nil)

	etcd.Turn(testcluster.Held, testcluster.Held, 0)
	unseal := s.sealAlone()
	s.commitsAt(3, name, "a", kerr.UnknownTopicOrPartition)
	s.Stop(3)
	s.Restart(3)
	s.commitsAt(3, name, "other", nil)
	s.commitsAt(3, name, "a", kerr.UnknownTopicOrPartition)

	unseal()
	etcd.Turn(testcluster.Open, testcluster.Open, 0)
	s.commitsAt(3, name, "a", nil)
	reader := s.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{coordinator.OffsetsTopic: {group.Coordinates(name, 8): kgo.NewOffset().AtStart()}}))
	testwait.True(t, "the seal's tombstone", func() (found bool) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { found = found || r.Value == nil })
		return found
	})
}

func TestCoordinatorSealPrecedesOffsetsTopic(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, nil)
	s.create("a", "other")
	s.sealAlone()
	s.key("topics/"+coordinator.OffsetsTopic, "absent")
	var offsets kadm.Offsets
	offsets.AddOffset("a", 0, 1, -1)
	offsets.AddOffset("other", 0, 1, -1)
	s.admin.FindGroupCoordinators(t.Context(), "g")
	s.commitsAt(1, "g", "other", nil)
	got, err := s.admin.CommitOffsets(t.Context(), "g", offsets)
	if err != nil || got["other"][0].Err != nil || !errors.Is(got["a"][0].Err, kerr.UnknownTopicOrPartition) {
		t.Errorf("committed %+v: %v", got, err)
	}
}

// A transactor writes its id as the value of each record.
type transactor struct {
	*kgo.Client
	s  *site
	id string
}

// transactor begins a transaction that writes to some topics.
func (s *site) transactor(id string, versions *kversion.Versions, topics ...string) transactor {
	s.t.Helper()
	p := transactor{s.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.MaxVersions(versions)), s, id}
	p.begin(topics...)
	return p
}

func (p transactor) begin(topics ...string) {
	p.s.t.Helper()
	p.s.must(nil, p.BeginTransaction())
	for _, topic := range topics {
		p.s.must(nil, p.write(topic))
	}
}

func (p transactor) write(topic string) error {
	return p.ProduceSync(p.s.t.Context(), &kgo.Record{Topic: topic, Value: []byte(p.id)}).FirstErr()
}

func (p transactor) commitOffset(topic string) error {
	ctx, client := p.s.t.Context(), p.s.Client(kgo.MaxVersions(kversion.V3_4_0()))
	defer client.Close()
	id, epoch, _ := p.ProducerID(ctx)
	p.s.must((&kmsg.AddOffsetsToTxnRequest{TransactionalID: p.id, ProducerID: id, ProducerEpoch: epoch, Group: "g"}).RequestWith(ctx, p))
	resp, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: p.id, ProducerID: id, ProducerEpoch: epoch, Group: "g", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1}}}},
	}).RequestWith(ctx, client)
	p.s.must(resp, err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func TestCoordinatorSealKeepsTransactionsWhole(t *testing.T) {
	t.Parallel()
	s, ctx, v1, v2 := startSite(t, 3, nil), t.Context(), kversion.V3_4_0(), kversion.Stable()
	s.create("a", "other")
	records, offsets, unrelated := s.transactor("records", v2, "other", "a"), s.transactor("offsets", v2, "other"), s.transactor("unrelated", v2, "other")
	s.must(nil, errors.Join(offsets.commitOffset("a"), unrelated.commitOffset("other")))
	unseal := s.sealAlone()
	ends, err := s.admin.ListEndOffsets(ctx, "a")
	s.must(ends, err)

	lateRecords, lateOffsets, old := s.transactor("late-records", v2, "other"), s.transactor("late-offsets", v2, "other"), s.transactor("old", v1, "other")
	s.must(nil, contains(lateRecords.write("a"), "POLICY_VIOLATION"))
	s.must(nil, contains(lateOffsets.commitOffset("a"), "ILLEGAL_GENERATION"))
	s.must(nil, contains(old.write("a"), "POLICY_VIOLATION"))
	s.must(nil, errors.Join(old.EndTransaction(ctx, kgo.TryAbort), unrelated.EndTransaction(ctx, kgo.TryCommit)))
	if now, err := s.admin.ListEndOffsets(ctx, "a"); err != nil || now["a"][0].Offset != ends["a"][0].Offset {
		t.Errorf("the sealed end has moved from %v to %v: %v", ends, now, err)
	}

	unseal()
	s.status("a", `"promoted":1`)
	for _, p := range []transactor{records, offsets, lateRecords, lateOffsets} {
		s.must(nil, contains(p.EndTransaction(ctx, kgo.TryCommit), "TRANSACTION_ABORTABLE"))
		s.must(nil, p.EndTransaction(ctx, kgo.TryAbort))
	}
	for _, p := range []transactor{records, offsets, lateRecords, lateOffsets, old} {
		p.begin("a", "other")
		s.must(nil, p.EndTransaction(ctx, kgo.TryCommit))
	}
	reader, got := s.Client(kgo.ConsumeTopics("other"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), ""
	testwait.For(t, "the committed records", func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got += string(r.Value) + " " })
		return contains(got, "v unrelated records offsets late-records late-offsets old ")
	})
}
