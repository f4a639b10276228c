package testcluster

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// wantListed requires that a listing names one thing and not another.
func wantListed(t *testing.T, what, listing, shown, hidden string) {
	t.Helper()
	if !strings.Contains(listing, shown) || strings.Contains(listing, hidden) {
		t.Errorf("%s must have %q and not %q: %.2000q", what, shown, hidden, listing)
	}
}

func testListingsAreFiltered(t *testing.T, s *secured) {
	const hiddenTopic, hiddenGroup, setting = "payroll", "accountants", "12345678"
	s.createTopic(t, hiddenTopic)
	s.commit(t, hiddenGroup, hiddenTopic)
	s.commit(t, readersGroup, hiddenTopic)
	s.wantStatus(t, "admin", s.httpDoors[0].addrs[0], procedure("TopicService/AlterTopicConfig", `{"name":"orders","set":{"segment.ms":"`+setting+`"}}`), http.StatusOK)
	client := s.userWith(t, onTopic(opDescribe), onGroup(opDescribe))
	operator := s.userWith(t, onTopic(opDescribe), onCluster(opDescribe))

	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		routed := func(req kmsg.Request) string { return string(s.ask(t, client, d, req).AppendTo(nil)) }
		groups := func(user string) (all string) {
			for _, addr := range d.addrs {
				all += string(s.wire(t, user, addr).ask(t, new(kmsg.ListGroupsRequest)).AppendTo(nil))
			}
			return all
		}
		wantListed(t, "Metadata 0", routed(new(kmsg.MetadataRequest)), ordersTopic, hiddenTopic)
		wantListed(t, "Metadata 12", routed(&kmsg.MetadataRequest{Version: 12}), ordersTopic, hiddenTopic)
		wantListed(t, "DescribeTopicPartitions", routed(&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 2000}), ordersTopic, hiddenTopic)
		wantListed(t, "OffsetFetch 7", routed(&kmsg.OffsetFetchRequest{Version: 7, Group: readersGroup}), ordersTopic, hiddenTopic)
		wantListed(t, "OffsetFetch 8", routed(&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: readersGroup}}}), ordersTopic, hiddenTopic)
		wantListed(t, "ListGroups", groups(client), readersGroup, hiddenGroup)
		if !strings.Contains(groups(operator), hiddenGroup) {
			t.Error("ListGroups leaves a group out although the cluster may be described")
		}

		mixed := offsetOf(ordersTopic, -1)
		mixed.Topics = append(mixed.Topics, offsetOf(hiddenTopic, -1).Topics...)
		topics := s.ask(t, client, d, mixed).(*kmsg.ListOffsetsResponse).Topics
		if allowed, denied := topics[0].Partitions[0], topics[1].Partitions[0]; allowed.Offset < 1 || denied.ErrorCode != kerr.TopicAuthorizationFailed.Code {
			t.Errorf("the topics of one request are not judged one by one: %+v", topics)
		}
	})

	type listing struct {
		user          string
		call          webCall
		shown, hidden string
	}
	check := func(t *testing.T, addr string, listings []listing) {
		for _, l := range listings {
			s.awaitBody(t, "admin", addr, l.call, l.hidden)
			wantListed(t, l.call.path, s.wantStatus(t, l.user, addr, l.call, http.StatusOK), l.shown, l.hidden)
		}
	}
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		check(t, d.addrs[0], []listing{
			{client, procedure("TopicService/ListTopics", "{}"), ordersTopic, hiddenTopic},
			{client, procedure("TopicService/DescribeTopic", `{"name":"orders"}`), ordersTopic, setting},
			{client, procedure("GroupService/ListGroups", "{}"), readersGroup, hiddenGroup},
			{client, procedure("GroupService/DescribeGroup", `{"group":"readers"}`), ordersTopic, hiddenTopic},
			{operator, procedure("NodeService/DescribeNode", `{"node":1}`), ordersTopic, hiddenTopic},
			{operator, webCall{path: "/partitions"}, ordersTopic, hiddenTopic},
		})
	})
	s.append(t, hiddenTopic, "salary")
	check(t, s.httpDoors[0].addrs[0], []listing{{operator, webCall{path: "/metrics"}, ordersTopic, hiddenTopic}})
	for _, path := range []string{"/shards", "/nodes", "/cluster.json", "/health.json", "/rebalance", "/cluster/resize/3", "/security"} {
		if body := s.wantStatus(t, operator, s.httpDoors[0].addrs[0], webCall{path: path}, http.StatusOK); strings.Contains(body, hiddenTopic) {
			t.Errorf("%s names the topic: %s", path, body)
		}
	}
	assigned := s.unique(readersGroup)
	member, err := kgo.NewClient(kgo.SeedBrokers(s.Brokers()...), kgo.DialTLSConfig(s.tlsOf(t, "admin")),
		kgo.ConsumerGroup(assigned), kgo.ConsumeTopics(ordersTopic, hiddenTopic))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	// The superuser asks first, so that the dashboard has the whole answer in its cache.
	check(t, s.httpDoors[0].addrs[0], []listing{
		{client, webCall{path: "/api/dashboard/groups"}, readersGroup, hiddenGroup},
		{client, webCall{path: "/api/dashboard/group?name=readers"}, ordersTopic, hiddenTopic},
		{client, webCall{path: "/api/dashboard/group?name=" + assigned}, ordersTopic, hiddenTopic},
		// Rows are filtered. Health findings are the cluster's, and may name any topic.
		{operator, webCall{path: "/api/dashboard/state"}, `"topic/` + ordersTopic, `"topic/` + hiddenTopic},
		{operator, webCall{path: "/api/dashboard/state"}, `"p/` + ordersTopic, `"p/` + hiddenTopic},
		{operator, webCall{path: "/api/dashboard/state"}, ordersTopic, setting},
		{operator, webCall{path: "/api/dashboard/events"}, `"topic/` + ordersTopic, `"topic/` + hiddenTopic},
	})
}

// KIP-430: bit n stands for the operation with code n. Some operations imply others.
func testAuthorizedOperations(t *testing.T, s *secured) {
	bits := func(ops ...kmsg.ACLOperation) (all int32) {
		for _, op := range ops {
			all |= 1 << op
		}
		return all
	}
	for _, c := range []struct {
		user                  string
		topic, group, cluster int32
	}{
		{s.userWith(t, onTopic(opWrite), onTopic(opAlterConfigs), onGroup(opRead), onCluster(opAlter)),
			bits(opWrite, opDescribe, opAlterConfigs, opDescribeConfigs), bits(opRead, opDescribe), bits(opAlter, opDescribe)},
		{s.userWith(t, onTopic(opDescribe), onGroup(opDelete), onCluster(opCreate)), // the cluster's are told only with Describe
			bits(opDescribe), bits(opDelete, opDescribe), 0},
	} {
		throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
			req := metadataOf(ordersTopic)
			req.Version, req.IncludeTopicAuthorizedOperations, req.IncludeClusterAuthorizedOperations = 10, true, true
			metadata := s.ask(t, c.user, d, req).(*kmsg.MetadataResponse)
			topics := s.ask(t, c.user, d, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: ordersTopic}}})
			groups := s.ask(t, c.user, d, &kmsg.DescribeGroupsRequest{Version: 5, Groups: []string{readersGroup}, IncludeAuthorizedOperations: true})
			cluster := s.ask(t, c.user, d, &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true})
			for what, pair := range map[string][2]int32{
				"Metadata's topic":        {metadata.Topics[0].AuthorizedOperations, c.topic},
				"Metadata's cluster":      {metadata.AuthorizedOperations, c.cluster},
				"DescribeTopicPartitions": {topics.(*kmsg.DescribeTopicPartitionsResponse).Topics[0].AuthorizedOperations, c.topic},
				"DescribeGroups":          {groups.(*kmsg.DescribeGroupsResponse).Groups[0].AuthorizedOperations, c.group},
				"DescribeCluster":         {cluster.(*kmsg.DescribeClusterResponse).ClusterAuthorizedOperations, c.cluster},
			} {
				if pair[0] != pair[1] {
					t.Errorf("%s: operations %b, want %b", what, pair[0], pair[1])
				}
			}
		})
	}
}
