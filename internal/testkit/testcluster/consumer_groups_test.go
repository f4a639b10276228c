package testcluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// alterConfig sets one configuration, or deletes it if the value is empty.
func alterConfig(t *testing.T, client *kgo.Client, kind kmsg.ConfigResourceType, resource, name, value string) error {
	t.Helper()
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
	if value == "" {
		c.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c},
	}}}
	resp, err := req.RequestWith(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// quickHeartbeats has the members of group g send ten heartbeats a second.
func (c *Cluster) quickHeartbeats(t *testing.T) {
	t.Helper()
	client := c.Client()
	if err := alterConfig(t, client, brokerConfig, "", "group.consumer.min.heartbeat.interval.ms", "100"); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the group's configuration", func() bool {
		return alterConfig(t, client, groupConfig, "g", "consumer.heartbeat.interval.ms", "100") == nil
	})
}

// awaitGroup waits until group g is stable, with a type and so many members.
func awaitGroup(t *testing.T, adm *kadm.Client, groupType string, members int) {
	t.Helper()
	testwait.For(t, "a stable "+groupType+" group", func() error {
		all, err := clientutil.DescribeGroups(t.Context(), adm, "g")
		if g := all["g"]; g.Type != groupType || g.State != "Stable" || len(g.Members) != members {
			return errors.Join(err, fmt.Errorf("type %q, state %q, %d of %d members", g.Type, g.State, len(g.Members), members))
		}
		return nil
	})
}

// TestConsumerProtocol runs a KIP-848 group, one of whose members uses the gateway and a regular
// expression, while its topic grows and its coordinator stops without etcd.
func TestConsumerProtocol(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) { cfg.KafkaGatewayAddr, cfg.DrainTimeout = "127.0.0.1:0", -1 })
	adm := c.admin(t)
	c.quickHeartbeats(t)
	var first int32
	testwait.True(t, "a coordinator", func() bool { first = coordinator(t.Context(), adm); return first > 0 })
	gateway := kgo.SeedBrokers(c.Member(first%3 + 1).Node.KafkaGatewayAddr())

	c.create(t, adm, "orders", 4)
	a := c.join(t, "a", "orders", kgo.ServerSideBalancer())
	b := c.join(t, "b", "orders", kgo.ServerSideBalancer(), kgo.ConsumeRegex(), gateway)
	share(t, 4, a, b)
	if _, err := adm.UpdatePartitions(t.Context(), 6, "orders"); err != nil {
		t.Fatal(err)
	}
	share(t, 6, a, b)
	awaitGroup(t, kadm.NewClient(c.Client(gateway)), clientutil.Consumer, 2)
	c.write(t, "orders", 0, 60, 6)
	testwait.True(t, "all is committed", func() bool { return c.committed(t, "orders") == 60 })

	_, lost := a.counts()
	c.Etcd.Cut()
	c.Stop(first)
	c.write(t, "orders", 60, 60, 6)
	read(t, 120, a, b)
	testwait.True(t, "all is committed", func() bool { return c.committed(t, "orders") == 120 })
	b.stop()
	share(t, 6, a)
	if _, now := a.counts(); now != lost {
		t.Error("a member lost partitions when the coordinator moved")
	}
	c.Etcd.Mend(t)
}

// TestGroupMigrates replaces the members of a classic group one by one, and back, under load.
func TestGroupMigrates(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	adm := c.admin(t)
	c.quickHeartbeats(t)
	c.create(t, adm, "orders", 6)
	eager := kgo.Balancers(kgo.RangeBalancer())
	members := []*member{c.join(t, "eager", "orders", eager), c.join(t, "other", "orders", eager)}
	share(t, 6, members...)
	for i, step := range []struct {
		option    kgo.Opt
		groupType string
	}{
		{kgo.ServerSideBalancer(), clientutil.Consumer},
		{kgo.ServerSideBalancer(), clientutil.Consumer},
		{kgo.Balancers(kgo.CooperativeStickyBalancer()), clientutil.Consumer},
		{kgo.Balancers(kgo.CooperativeStickyBalancer()), clientutil.Classic},
	} {
		members = append(members, c.join(t, "next", "orders", step.option))
		c.write(t, "orders", 600*i, 600, 6)
		share(t, 6, members[i:]...)
		testwait.True(t, "all is committed", func() bool { return c.committed(t, "orders") == int64(600*(i+1)) })
		members[i].stop()
		awaitGroup(t, adm, step.groupType, 2)
		share(t, 6, members[i+1:]...)
	}
	read(t, 2400, members...)
	for _, series := range []string{`raftsman_group_conversions_total{type="consumer"}`, `raftsman_group_conversions_total{type="classic"}`} {
		if n := c.metric(t, 1, series); n != 1 {
			t.Errorf("%s is %v", series, n)
		}
	}
}

func TestGroupConfigurations(t *testing.T) {
	t.Parallel()
	const name, setting = "a/b c", "consumer.session.timeout.ms"
	c := Start(t, 1, nil)
	client := c.Client()
	want := func(value string, source kmsg.ConfigSource, listed int) {
		t.Helper()
		describe := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: groupConfig, ResourceName: name, ConfigNames: []string{setting}}}}
		described, err := describe.RequestWith(t.Context(), client)
		list, err2 := (&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(groupConfig)}}).RequestWith(t.Context(), client)
		if err := errors.Join(err, err2); err != nil {
			t.Fatal(err)
		}
		if got := described.Resources[0].Configs[0]; *got.Value != value || got.Source != source || len(list.ConfigResources) != listed {
			t.Errorf("%s from %v, and the list %+v", *got.Value, got.Source, list.ConfigResources)
		}
	}
	if err := alterConfig(t, client, groupConfig, name, setting, "1000"); !errors.Is(err, kerr.InvalidConfig) {
		t.Errorf("a value out of bounds: %v", err)
	}
	if err := alterConfig(t, client, groupConfig, name, setting, "50000"); err != nil {
		t.Fatal(err)
	}
	want("50000", 8, 1)
	if err := alterConfig(t, client, groupConfig, name, setting, ""); err != nil {
		t.Fatal(err)
	}
	want("45000", kmsg.ConfigSourceDefaultConfig, 0)
}

// testConsumerProtocolHidesTopics is part of the test of a secured cluster.
func testConsumerProtocolHidesTopics(t *testing.T, s *secured) {
	const hiddenTopic = "salaries"
	s.createTopic(t, hiddenTopic)
	user, d := s.userWith(t, onTopic(opDescribe), onGroup(opRead)), s.kafkaDoors[0]
	heartbeat := func(user, regex string) *kmsg.ConsumerGroupHeartbeatResponse {
		req := firstHeartbeat(readersGroup, user)
		req.SubscribedTopicRegex = &regex
		return s.ask(t, user, d, req).(*kmsg.ConsumerGroupHeartbeatResponse)
	}
	describe := &kmsg.ConsumerGroupDescribeRequest{Groups: []string{readersGroup}}
	defer s.administer(t, &kmsg.LeaveGroupRequest{Version: 3, Group: readersGroup, Members: []kmsg.LeaveGroupRequestMember{{MemberID: user}, {MemberID: "admin"}}})

	testwait.True(t, "the superuser is assigned the topic", func() bool { return len(heartbeat("admin", hiddenTopic).Assignment.Topics) == 1 })
	wantErrors(t, "describe", s.ask(t, user, d, describe), kerr.TopicAuthorizationFailed)
	heartbeat("admin", "nothing")
	heartbeat(user, ".*")
	wantListed(t, "the assignment", string(s.ask(t, "admin", d, describe).AppendTo(nil)), ordersTopic, hiddenTopic)
}

func firstHeartbeat(group, member string, topics ...string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: group, MemberID: member, RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: topics, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}
