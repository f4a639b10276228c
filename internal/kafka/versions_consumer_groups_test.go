package kafka

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func init() { maps.Copy(versionCases, consumerGroupCases) }

// firstHeartbeat subscribes to topic t, which the coordinator is told of.
func firstHeartbeat(r *rig) *kmsg.ConsumerGroupHeartbeatRequest {
	groups := r.back.memGroups
	groups.mu.Lock()
	defer groups.mu.Unlock()
	groups.m.SetTopics(groups.now, group.NewTopics([]group.Topic{{Name: "t", ID: topicID(r, "t"), Partitions: 3}}))
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: "m", RackID: new("a"), RebalanceTimeoutMillis: 10_000, SubscribedTopicNames: []string{"t"},
		SubscribedTopicRegex: new("t.+"), ServerAssignor: new("range"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

var consumerGroupCases = map[int16]versionCase{
	68: {
		func(r *rig, _ int16) kmsg.Request { return firstHeartbeat(r) },
		func(t *testing.T, r *rig, _ int16, resp kmsg.Response) {
			h := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
			if h.ErrorCode != 0 || h.MemberEpoch != 1 || h.Assignment.Topics[0].TopicID != topicID(r, "t") || len(h.Assignment.Topics[0].Partitions) != 3 {
				t.Errorf("%+v", h)
			}
		},
	},
	69: {
		func(r *rig, _ int16) kmsg.Request {
			ask[*kmsg.ConsumerGroupHeartbeatResponse](r.dial(), firstHeartbeat(r), 1)
			joined(r, "classic")
			return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g", "classic", "g"}, IncludeAuthorizedOperations: true}
		},
		func(t *testing.T, _ *rig, v int16, resp kmsg.Response) {
			groups := resp.(*kmsg.ConsumerGroupDescribeResponse).Groups
			if len(groups) != 2 || len(groups[0].Members) != 1 {
				t.Fatalf("%+v", groups)
			}
			wantCode(t, "classic", groups[1].ErrorCode, kerr.GroupIDNotFound)
			g, m := groups[0], groups[0].Members[0]
			if g.State != "Stable" || g.AssignorName != "range" || g.AuthorizedOperations <= 0 || *m.SubscribedTopicRegex != "t.+" ||
				m.Assignment.TopicPartitions[0].Topic != "t" || v >= 1 && m.MemberType != 1 {
				t.Errorf("%+v", g)
			}
		},
	},
}

func TestConsumerProtocolNeedsItsLevel(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Level = func() int { return featurelevel.Transactions - 1 } })
	c := r.dial()
	resp := ask[*kmsg.ConsumerGroupHeartbeatResponse](c, firstHeartbeat(r), 1)
	if wantCode(t, "heartbeat", resp.ErrorCode, kerr.UnsupportedVersion); !strings.Contains(*resp.ErrorMessage, "cluster level --raise") {
		t.Error(*resp.ErrorMessage)
	}
	described := ask[*kmsg.ConsumerGroupDescribeResponse](c, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}, 1)
	wantCode(t, "describe", described.Groups[0].ErrorCode, kerr.GroupIDNotFound)
}
