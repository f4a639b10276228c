//go:build system

package system

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

const (
	kip848Group = "kip848"
	// kip848HeartbeatMillis is set in the group's own configuration.
	kip848HeartbeatMillis = 7000
)

// writeConsumerGroup leaves a stable KIP-848 group, if the release supports those. It has a
// static member and one that subscribes by a regular expression. They use raw requests,
// because a client would silently rejoin a group that has lost its state.
func (u *upgrade) writeConsumerGroup() {
	u.t.Helper()
	if u.releasedLevel < featurelevel.Transactions {
		return
	}
	u.eventually("the group's configuration", func() error {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: kip848Group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.heartbeat.interval.ms", Value: kmsg.StringPtr(fmt.Sprint(kip848HeartbeatMillis))}},
		}}
		resp, err := ask[*kmsg.IncrementalAlterConfigsResponse](u.cluster, 1, req)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	})
	client := u.client()
	defer client.Close()
	for _, join := range []kmsg.ConsumerGroupHeartbeatRequest{
		{MemberID: "by-name", InstanceID: kmsg.StringPtr("static"), RackID: kmsg.StringPtr("rack-1"), SubscribedTopicNames: []string{"plain"}},
		{MemberID: "by-regex", SubscribedTopicRegex: kmsg.StringPtr("^trim.*")},
	} {
		join.Group, join.RebalanceTimeoutMillis, join.Topics = kip848Group, int32(beyondTheTest.Milliseconds()), []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		u.eventually(join.MemberID+" to join", func() error {
			resp, err := join.RequestWith(u.t.Context(), client)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.ErrorCode)
		})
	}
	u.eventually("a stable KIP-848 group", func() error {
		g, err := describeAndHeartbeat(u.t.Context(), client)
		if err != nil {
			return err
		}
		if g.State != "Stable" || len(g.Members) != 2 || len(g.Members[0].Assignment.TopicPartitions) != 1 || len(g.Members[1].Assignment.TopicPartitions) != 1 {
			return fmt.Errorf("the group is %+v", g)
		}
		u.want.consumerGroup = g
		return nil
	})
}

// checkConsumerGroup checks that the group has its epochs, members and assignments.
func (u *upgrade) checkConsumerGroup(when string) {
	u.t.Helper()
	if u.want.consumerGroup == nil {
		return
	}
	client := u.client()
	defer client.Close()
	u.eventually(when+": the KIP-848 group", func() error {
		g, err := describeAndHeartbeat(u.t.Context(), client)
		if err == nil && !reflect.DeepEqual(g, u.want.consumerGroup) {
			got, _ := json.Marshal(g)
			want, _ := json.Marshal(u.want.consumerGroup)
			return fmt.Errorf("got %s, want %s", got, want)
		}
		return err
	})
}

// describeAndHeartbeat describes the group, and then confirms each member's assignment.
func describeAndHeartbeat(ctx context.Context, client *kgo.Client) (*kmsg.ConsumerGroupDescribeResponseGroup, error) {
	described, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{kip848Group}}).RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	g := &described.Groups[0]
	slices.SortFunc(g.Members, func(a, b kmsg.ConsumerGroupDescribeResponseGroupMember) int {
		return strings.Compare(a.MemberID, b.MemberID)
	})
	for _, m := range g.Members {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch, req.InstanceID = kip848Group, m.MemberID, m.MemberEpoch, m.InstanceID
		for _, owned := range m.Assignment.TopicPartitions {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: owned.TopicID, Partitions: owned.Partitions})
		}
		resp, err := req.RequestWith(ctx, client)
		if err != nil {
			return nil, err
		}
		if resp.ErrorCode != 0 || resp.HeartbeatIntervalMillis != kip848HeartbeatMillis {
			return nil, fmt.Errorf("the heartbeat of %s got %+v, want no error and an interval of %d ms", m.MemberID, resp, kip848HeartbeatMillis)
		}
	}
	return g, kerr.ErrorForCode(g.ErrorCode)
}
