package kafka

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

func init() {
	for key, c := range describeCases {
		versionCases[key] = c
	}
}

var describeCases = map[int16]versionCase{
	34: {
		func(r *rig, v int16) kmsg.Request {
			req := kmsg.NewPtrAlterReplicaLogDirsRequest()
			for _, dir := range []string{"/data", "/elsewhere"} {
				rd := kmsg.NewAlterReplicaLogDirsRequestDir()
				rd.Dir = dir
				for _, topic := range []string{"t", "none"} {
					rt := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
					rt.Topic, rt.Partitions = topic, []int32{0}
					rd.Topics = append(rd.Topics, rt)
				}
				req.Dirs = append(req.Dirs, rd)
			}
			return req
		},
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			ts := resp.(*kmsg.AlterReplicaLogDirsResponse).Topics
			if len(ts) != 2 || ts[0].Topic != "t" || ts[1].Topic != "none" || len(ts[0].Partitions) != 2 || len(ts[1].Partitions) != 2 {
				t.Fatalf("%+v", ts)
			}
			wantCode(t, "same directory", ts[0].Partitions[0].ErrorCode, nil)
			wantCode(t, "another directory", ts[0].Partitions[1].ErrorCode, kerr.LogDirNotFound)
			wantCode(t, "no such topic", ts[1].Partitions[0].ErrorCode, kerr.UnknownTopicOrPartition)
		},
	},
	55: {
		func(r *rig, v int16) kmsg.Request { return describeQuorum(metadataTopic) },
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			p := resp.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0]
			if p.ErrorCode != 0 || p.LeaderID != 1 || len(p.CurrentVoters) != 2 || p.CurrentVoters[0].LogEndOffset != p.HighWatermark {
				t.Errorf("%+v", p)
			}
		},
	},
	57: {
		func(*rig, int16) kmsg.Request {
			return &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "share.version", MaxVersionLevel: 1}}}
		},
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			wantCode(t, "a missing feature", resp.(*kmsg.UpdateFeaturesResponse).ErrorCode, kerr.InvalidUpdateVersion)
		},
	},
	76: {
		func(*rig, int16) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{"t"}}
		},
		func(t *testing.T, _ *rig, _ int16, resp kmsg.Response) {
			wantCode(t, "a share group", resp.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode, kerr.UnsupportedVersion)
		},
	},
	74: {
		func(r *rig, v int16) kmsg.Request { return kmsg.NewPtrListConfigResourcesRequest() },
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			got := make(map[int8][]string)
			for _, c := range resp.(*kmsg.ListConfigResourcesResponse).ConfigResources {
				got[c.Type] = append(got[c.Type], c.Name)
			}
			if v == 0 && len(got) != 0 {
				t.Errorf("client metrics: %v", got)
			}
			if v > 0 && (len(got) != 2 || !slices.Equal(got[backend.ConfigBroker], []string{"1", "2"}) || !slices.Contains(got[backend.ConfigTopic], "t")) {
				t.Errorf("%v", got)
			}
		},
	},
	75: {
		func(r *rig, v int16) kmsg.Request { return describeTopics(2000, nil, "t", "none", "not/valid", "t") },
		func(t *testing.T, r *rig, v int16, resp kmsg.Response) {
			d := resp.(*kmsg.DescribeTopicPartitionsResponse)
			if len(d.Topics) != 3 || d.NextCursor != nil {
				t.Fatalf("%+v", d)
			}
			for i, want := range []*kerr.Error{kerr.UnknownTopicOrPartition, kerr.InvalidTopicException, nil} {
				wantCode(t, *d.Topics[i].Topic, d.Topics[i].ErrorCode, want)
			}
			info, _ := r.back.Topic("t")
			if got := d.Topics[2]; got.TopicID != info.ID || len(got.Partitions) != len(info.Partitions) || got.AuthorizedOperations != topicOperations {
				t.Errorf("%+v", got)
			}
			if p := d.Topics[2].Partitions[0]; p.LeaderID != 1 || len(p.Replicas) == 0 || p.EligibleLeaderReplicas == nil {
				t.Errorf("%+v", p)
			}
		},
	},
}

func describeQuorum(topic string) *kmsg.DescribeQuorumRequest {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: topic, Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	return req
}

// Only the cluster's metadata has a quorum, and not while nobody leads it.
func TestDescribeQuorumWithoutOne(t *testing.T) {
	resp := ask[*kmsg.DescribeQuorumResponse](newRig(t, nil).dial(), describeQuorum("t"), 2)
	wantCode(t, "a topic", resp.Topics[0].Partitions[0].ErrorCode, kerr.UnknownTopicOrPartition)
	wantCode(t, "no leader", describeMetadata(backend.Quorum{Leader: -1, Voters: []int32{1}}).ErrorCode, kerr.LeaderNotAvailable)
}

func describeTopics(limit int32, cursor *kmsg.DescribeTopicPartitionsRequestCursor, topics ...string) *kmsg.DescribeTopicPartitionsRequest {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit, req.Cursor = limit, cursor
	for _, name := range topics {
		rt := kmsg.NewDescribeTopicPartitionsRequestTopic()
		rt.Topic = name
		req.Topics = append(req.Topics, rt)
	}
	return req
}

// Whoever follows the cursor sees each partition once, in order.
func TestDescribeTopicPartitionsByCursor(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial()
	var want []backend.TopicPartition
	for _, info := range r.back.Topics() {
		for _, p := range info.Partitions {
			want = append(want, backend.TopicPartition{Topic: info.Name, Index: p.Index})
		}
	}
	for _, limit := range []int32{-1, 1, 2, 3, int32(len(want)), 5000} {
		var got []backend.TopicPartition
		var cursor *kmsg.DescribeTopicPartitionsRequestCursor
		for {
			resp := ask[*kmsg.DescribeTopicPartitionsResponse](c, describeTopics(limit, cursor), 0)
			here := 0
			for _, topic := range resp.Topics {
				wantCode(t, *topic.Topic, topic.ErrorCode, nil)
				for _, p := range topic.Partitions {
					got = append(got, backend.TopicPartition{Topic: *topic.Topic, Index: p.Partition})
					here++
				}
			}
			if here > int(max(limit, 1)) {
				t.Fatalf("limit %d: %d partitions", limit, here)
			}
			if resp.NextCursor == nil {
				break
			}
			if here == 0 {
				t.Fatalf("limit %d: no progress at %+v", limit, *resp.NextCursor)
			}
			cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
		}
		if !slices.Equal(got, want) {
			t.Errorf("limit %d: %v, want %v", limit, got, want)
		}
	}
}

func TestDescribeTopicPartitionsFalseCursor(t *testing.T) {
	c := newRig(t, nil).dial()
	for _, cursor := range []kmsg.DescribeTopicPartitionsRequestCursor{{Topic: "other"}, {Topic: "t", Partition: -1}} {
		resp := ask[*kmsg.DescribeTopicPartitionsResponse](c, describeTopics(10, &cursor, "t"), 0)
		if len(resp.Topics) != 1 {
			t.Fatalf("%+v", resp)
		}
		wantCode(t, cursor.Topic, resp.Topics[0].ErrorCode, kerr.InvalidRequest)
	}
	past := kmsg.DescribeTopicPartitionsRequestCursor{Topic: "t", Partition: 1 << 30}
	if resp := ask[*kmsg.DescribeTopicPartitionsResponse](c, describeTopics(10, &past, "t"), 0); len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 0 {
		t.Errorf("past the end: %+v", resp)
	}
}

func TestListConfigResourcesByType(t *testing.T) {
	c := newRig(t, nil).dial()
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{backend.ConfigBroker, int8(kmsg.ConfigResourceTypeGroupConfig)}
	if resp := ask[*kmsg.ListConfigResourcesResponse](c, req, 1); resp.ErrorCode != 0 || len(resp.ConfigResources) != 1 || resp.ConfigResources[0].Type != backend.ConfigBroker {
		t.Errorf("%+v", resp)
	}
	req.ResourceTypes = []int8{99}
	wantCode(t, "unknown type", ask[*kmsg.ListConfigResourcesResponse](c, req, 1).ErrorCode, kerr.UnsupportedVersion)
}
