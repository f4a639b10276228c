package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"time"
	"uuid"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// topics implements the TopicService. The own Kafka server creates and deletes them, and
// is asked once: the client that asks other nodes asks again when a connection breaks, and
// is told that the topic exists, or does not, if the first request has done it.
type topics struct{ g *Gateway }

// topicTimeout is how long it may take to create or delete a topic, leaders included.
const topicTimeout = 15 * time.Second

func (h topics) changes() clientutil.Topics {
	return clientutil.Topics{Client: h.g.asker, Timeout: topicTimeout}
}

// refusalOf words a Kafka error from clientutil as "SUBJECT: the node's message". Other errors pass unchanged.
func refusalOf(subject string, err error) error {
	if !errors.As(err, new(*kerr.Error)) {
		return err
	}
	return fmt.Errorf("%s: %w", subject, told(err, clientutil.NodeMessage(err)))
}

// configValues converts settings to the nullable form that Kafka requests have.
func configValues(configs map[string]string) map[string]*string {
	values := make(map[string]*string, len(configs))
	for name, value := range configs {
		values[name] = &value
	}
	return values
}

// CreateTopic implements the service.
func (h topics) CreateTopic(ctx context.Context, req *connect.Request[v1.CreateTopicRequest]) (*connect.Response[v1.CreateTopicResponse], error) {
	msg := req.Msg
	if msg.Name == "" || msg.Partitions < 0 || msg.ReplicationFactor < 0 || msg.ReplicationFactor > math.MaxInt16 {
		return nil, refuse(connect.CodeInvalidArgument, "a topic needs a name, and no negative number of partitions or replicas")
	}
	made, err := h.changes().Create(ctx, msg.Name, cmp.Or(msg.Partitions, -1), int16(cmp.Or(msg.ReplicationFactor, -1)), configValues(msg.Configs), msg.ValidateOnly)
	if err != nil {
		return nil, refusalOf("topic "+msg.Name, err)
	}
	resp := &v1.CreateTopicResponse{Partitions: made.NumPartitions, ReplicationFactor: int32(made.ReplicationFactor)}
	if !msg.ValidateOnly {
		resp.TopicId = uuid.UUID(made.TopicID).String()
	}
	return connect.NewResponse(resp), nil
}

// ListTopics implements the service.
func (h topics) ListTopics(ctx context.Context, req *connect.Request[v1.ListTopicsRequest]) (*connect.Response[v1.ListTopicsResponse], error) {
	resp := &v1.ListTopicsResponse{}
	all := h.g.backend.Topics()
	for i := range all {
		if (!all[i].Internal || req.Msg.Internal) && h.g.sees(ctx, auth.Describe, auth.Topic(all[i].Name)) {
			resp.Topics = append(resp.Topics, summary(&all[i]))
		}
	}
	return connect.NewResponse(resp), nil
}

func summary(t *backend.TopicInfo) *v1.TopicSummary {
	s := &v1.TopicSummary{Name: t.Name, TopicId: uuid.UUID(t.ID).String(), Partitions: int32(len(t.Partitions)), Internal: t.Internal}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		s.ReplicationFactor = max(s.ReplicationFactor, int32(len(p.Replicas)-p.Leaving))
		if p.Leader < 0 {
			s.Leaderless++
		}
		if len(p.ISR) < len(p.Replicas)-p.Leaving {
			s.UnderReplicated++
		}
	}
	return s
}

// DescribeTopic implements the service.
func (h topics) DescribeTopic(ctx context.Context, req *connect.Request[v1.DescribeTopicRequest]) (*connect.Response[v1.DescribeTopicResponse], error) {
	info, err := h.g.topic(req.Msg.Name)
	if err != nil {
		return nil, err
	}
	resp := &v1.DescribeTopicResponse{Topic: summary(&info)}
	for i := range info.Partitions {
		p := &info.Partitions[i]
		resp.Partitions = append(resp.Partitions, &v1.PartitionDetail{
			Partition: p.Index, Leader: p.Leader, Term: p.Epoch, Replicas: p.Replicas, InSync: p.ISR, Offline: p.Offline,
		})
	}
	if !h.g.sees(ctx, auth.DescribeConfigs, auth.Topic(info.Name)) {
		return connect.NewResponse(resp), nil
	}
	configs, err := clientutil.TopicConfig(ctx, h.g.admin.Client, info.Name)
	if err != nil {
		return nil, refusalOf("configurations of topic "+info.Name, err)
	}
	for _, c := range configs {
		resp.Configs = append(resp.Configs, &v1.TopicConfig{
			Name: c.Key, Value: c.MaybeValue(), IsDefault: c.Source != kmsg.ConfigSourceDynamicTopicConfig,
		})
	}
	return connect.NewResponse(resp), nil
}

// AlterTopicConfig implements the service.
func (h topics) AlterTopicConfig(ctx context.Context, req *connect.Request[v1.AlterTopicConfigRequest]) (*connect.Response[v1.AlterTopicConfigResponse], error) {
	msg := req.Msg
	if _, err := h.g.topic(msg.Name); err != nil {
		return nil, err
	}
	for _, name := range msg.Reset_ {
		if _, both := msg.Set[name]; both {
			return nil, refuse(connect.CodeInvalidArgument, "%q is to be set and to be reset", name)
		}
	}
	values := map[string]*string{}
	maps.Copy(values, configValues(msg.Set))
	for _, name := range msg.Reset_ {
		values[name] = nil
	}
	if len(values) == 0 {
		return nil, refuse(connect.CodeInvalidArgument, "there is nothing in set or reset")
	}
	change := losses.Change{Of: clientutil.TopicResource(msg.Name), Values: values, AcceptLoss: msg.AcceptLoss, DryRun: msg.ValidateOnly}
	verdict, err := change.Send(ctx, h.g.admin.kgo)
	if err == nil && msg.ValidateOnly {
		err = verdict.Check(msg.AcceptLoss)
	}
	if refusal, ok := errors.AsType[losses.Refusal](err); ok { // the request was made with the node's rights
		caller := auth.CallerOf(ctx)
		refusal.Losses = losses.Hide(refusal.Losses, func(r auth.Resource) bool { return h.g.gate.Permits(&caller, auth.Describe, r) })
		return nil, connect.NewError(connect.CodeFailedPrecondition, refusal)
	}
	if err != nil {
		return nil, refusalOf("topic "+msg.Name, err)
	}
	return connect.NewResponse(&v1.AlterTopicConfigResponse{}), nil
}

// AddPartitions implements the service.
func (h topics) AddPartitions(ctx context.Context, req *connect.Request[v1.AddPartitionsRequest]) (*connect.Response[v1.AddPartitionsResponse], error) {
	msg := req.Msg
	if _, err := h.g.topic(msg.Name); err != nil {
		return nil, err
	}
	if msg.Total < 1 {
		return nil, refuse(connect.CodeInvalidArgument, "total is %d: give the total number of partitions that the topic should have", msg.Total)
	}
	if err := h.changes().Grow(ctx, msg.Name, msg.Total, msg.ValidateOnly); err != nil {
		return nil, refusalOf("topic "+msg.Name, err)
	}
	return connect.NewResponse(&v1.AddPartitionsResponse{}), nil
}

// DeleteTopic implements the service.
func (h topics) DeleteTopic(ctx context.Context, req *connect.Request[v1.DeleteTopicRequest]) (*connect.Response[v1.DeleteTopicResponse], error) {
	info, err := h.g.topic(req.Msg.Name)
	if err != nil {
		return nil, err
	}
	if err := h.changes().Delete(ctx, info.Name, info.ID); err != nil {
		return nil, refusalOf("topic "+info.Name, err)
	}
	return connect.NewResponse(&v1.DeleteTopicResponse{}), nil
}

// DeleteRecords implements the service.
func (h topics) DeleteRecords(ctx context.Context, req *connect.Request[v1.DeleteRecordsRequest]) (*connect.Response[v1.DeleteRecordsResponse], error) {
	info, err := h.g.topic(req.Msg.Topic)
	if err != nil {
		return nil, err
	}
	if len(req.Msg.Before) == 0 {
		return nil, refuse(connect.CodeInvalidArgument, "before is empty: name an offset for each partition that is meant")
	}
	for p, before := range req.Msg.Before {
		if err := checkPartition(&info, p); err != nil {
			return nil, err
		}
		if before < -1 {
			return nil, refuse(connect.CodeInvalidArgument, "partition %d: offset %d; use -1 for all records", p, before)
		}
	}
	if err := h.checkEnds(ctx, info.Name, req.Msg.Before); err != nil {
		return nil, err
	}
	starts, err := clientutil.Topics{Client: h.g.admin.kgo, Timeout: topicTimeout}.Trim(ctx, info.Name, req.Msg.Before)
	if err != nil && len(req.Msg.Before) > 1 {
		err = fmt.Errorf("%w; the other partitions may have been trimmed", err)
	}
	if err != nil {
		return nil, fmt.Errorf("topic %s, %w", info.Name, err)
	}
	resp := &v1.DeleteRecordsResponse{Starts: starts}
	return connect.NewResponse(resp), nil
}

// checkEnds refuses a trim beyond one partition's end before any other is trimmed.
func (h topics) checkEnds(ctx context.Context, topic string, before map[int32]int64) error {
	ends, err := h.g.ends(ctx, topic, before, v1.Isolation_ISOLATION_READ_UNCOMMITTED)
	if err != nil {
		return err
	}
	for p, offset := range before {
		if offset > ends[p] {
			return refuse(connect.CodeOutOfRange, "topic %s, partition %d ends at offset %d, so nothing was deleted; use -1 for all records", topic, p, ends[p])
		}
	}
	return nil
}
