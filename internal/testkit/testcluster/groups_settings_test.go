package testcluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// __consumer_offsets that was made on one node gets its replicas when there are
// three, and what was committed outlives the first node.
func TestOffsetsTopicGrows(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	adm := c.admin(t)
	if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil { // a factor that nobody chose would rise too
		t.Fatal(err)
	}
	testwait.True(t, "a commit", func() bool { return commit(t.Context(), adm, "orders", 42) == nil })
	view := c.metadata(t)
	view.await("the topic", func(v *cluster.View) bool { return v.Topics.Get("__consumer_offsets").ReplicationFactor == 1 })
	c.launch(2)
	c.launch(3)
	c.waitReady(2)
	c.waitReady(3)
	view.await("three replicas of all partitions", func(v *cluster.View) bool {
		topic := v.Topics.Get("__consumer_offsets")
		for p := range topic.Partitions {
			tp := cluster.TopicPartition{Topic: "__consumer_offsets", Partition: p}
			if leader, settled := leaderIn(v, tp); !settled || len(v.Assignments.Get(tp).Replicas) != 3 || len(v.Status[leader].Lagging[tp.Topic][p]) > 0 {
				return false
			}
		}
		return topic.ReplicationFactor == 3
	})
	if n := len(view.store.View().Assignments.Get(cluster.TopicPartition{Topic: "orders"}).Replicas); n != 1 {
		t.Errorf("another topic has %d replicas", n)
	}
	c.Stop(1)
	testwait.True(t, "the offset", func() bool {
		client, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()[1:]...))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		have, err := kadm.NewClient(client).FetchOffsets(ctx, "g")
		o, ok := have.Lookup("orders", 0)
		return err == nil && ok && o.At == 42
	})
}

// TestOffsetsOfDeletedTopics: a group's offsets go with their topic, whether its coordinator
// hears of that or begins after it. Who reads the next topic of that name misses nothing, and
// what is committed for that one stays.
func TestOffsetsOfDeletedTopics(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	adm := c.admin(t)
	byName := kadm.NewClient(c.Client(kgo.MaxVersions(kversion.V2_8_0()))) // later ones commit by topic id
	store := c.metadata(t).store
	for _, topic := range []string{"heard", "missed"} {
		c.create(t, adm, topic, 1)
		testwait.True(t, "a commit", func() bool { return commit(t.Context(), adm, topic, 42) == nil })
		if topic == "missed" {
			c.Stop(1)
		}
		if err := store.DeleteTopic(t.Context(), topic); err != nil {
			t.Fatal(err)
		}
		if topic == "missed" {
			c.Restart(1)
		}
		c.create(t, adm, topic, 1)
		testwait.True(t, "the offset of "+topic+" to go", func() bool { return c.committed(t, topic) == 0 })
		if topic == "heard" {
			testwait.True(t, "another commit", func() bool { return commit(t.Context(), byName, topic, 7) == nil })
		}
	}
	var again int64
	testwait.True(t, "the coordinator", func() bool { again = c.committed(t, "heard"); return again >= 0 })
	if again != 7 {
		t.Errorf("of the next topic offset 7 was committed, and %d is left", again)
	}
}

// TestOffsetsOutliveRetention: what a group has committed stays, however soon records are
// deleted where a topic does not say otherwise.
func TestOffsetsOutliveRetention(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, func(cfg *node.Config) { cfg.UpkeepInterval = 50 * time.Millisecond })
	adm := c.admin(t)
	setAll(t, adm, "log.retention.ms", "1")
	c.create(t, adm, "orders", 1)
	testwait.True(t, "a commit", func() bool { return commit(t.Context(), adm, "orders", 42) == nil })
	for n := range 4 { // each time all partitions had an upkeep
		c.write(t, "orders", n, 1, 1)
		testwait.True(t, "the record to be deleted", func() bool {
			start, err := adm.ListStartOffsets(t.Context(), "orders")
			return err == nil && start["orders"][0].Offset == int64(n+1)
		})
	}
	c.Stop(1)
	c.Restart(1)
	var sum int64
	testwait.True(t, "a coordinator's answer", func() bool {
		sum = c.committed(t, "orders")
		return sum >= 0
	})
	if sum != 42 {
		t.Errorf("the next coordinator knows offset %d, committed was 42", sum)
	}
}

// wordy is a balancer whose members say a lot.
type wordy struct{ kgo.GroupBalancer }

func (w wordy) JoinGroupMetadata(topics []string, assigned map[string][]int32, generation int32) []byte {
	return append(w.GroupBalancer.JoinGroupMetadata(topics, assigned, generation), make([]byte, 2<<20)...)
}

// TestLargeGroup: a group is stored though its members take more than producers may send
// at once.
func TestLargeGroup(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, func(cfg *node.Config) { cfg.WAL.FileSize = 8 << 20 })
	c.create(t, c.admin(t), "orders", 1)
	share(t, 1, c.join(t, "a", "orders", kgo.Balancers(wordy{kgo.RangeBalancer()})))
}

// Settings of groups that are altered count at once, on every node; what is at odds
// is refused.
func TestGroupSettingsAltered(t *testing.T) {
	t.Parallel()
	c := Start(t, 2, nil)
	adm := c.admin(t)
	c.create(t, adm, "orders", 4)
	alter := func(changes ...kadm.AlterConfig) error {
		rs, err := adm.AlterBrokerConfigs(t.Context(), changes)
		if err != nil {
			return err
		}
		return explain(rs[0])
	}
	// join asks for a place in a group with a session timeout.
	join := func(group string, session time.Duration) error {
		req := kmsg.NewPtrJoinGroupRequest()
		req.Group, req.ProtocolType = group, "consumer"
		req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = int32(session.Milliseconds()), 10_000
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = "range", []byte{}
		req.Protocols = append(req.Protocols, p)
		resp, err := req.RequestWith(t.Context(), c.Client())
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	}
	testwait.True(t, "a coordinator", func() bool { return errors.Is(join("s", 7*time.Second), kerr.MemberIDRequired) })
	if err := join("s", 3*time.Second); !errors.Is(err, kerr.InvalidSessionTimeout) {
		t.Errorf("a session of 3 s by default: %v", err)
	}
	if err := alter(change("group.min.session.timeout.ms", "1000"), change("group.max.session.timeout.ms", "5000"), change("group.max.size", "1")); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "sessions of 3 s, and none of 7 s", func() bool {
		return errors.Is(join("s", 3*time.Second), kerr.MemberIDRequired) && errors.Is(join("s", 7*time.Second), kerr.InvalidSessionTimeout)
	})
	for _, bad := range []kadm.AlterConfig{
		change("group.min.session.timeout.ms", "6000"), change("group.max.size", "0"), change("offsets.retention.minutes", "0"),
		change("group.initial.rebalance.delay.ms", "soon"), change("offsets.topic.replication.factor", "10"),
	} {
		if err := alter(bad); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("%s=%s: %v", bad.Name, *bad.Value, err)
		}
	}
	// A full group takes nobody else.
	a := c.join(t, "a", "orders", kgo.SessionTimeout(4*time.Second), kgo.Balancers(kgo.RangeBalancer()))
	share(t, 4, a)
	if err := join("g", 4*time.Second); !errors.Is(err, kerr.GroupMaxSizeReached) {
		t.Errorf("a second member: %v", err)
	}
}
