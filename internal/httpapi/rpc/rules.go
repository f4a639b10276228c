package rpc

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	procedure "github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// Every procedure is authorized by its rule before its handler runs. The handler may then use
// the node's own Kafka client, which has a node's rights. Records go through the node's Kafka
// server as the caller instead, so that quotas apply and a revocation ends a stream.

// rule is what a procedure requires of its caller: the operation on each resource that its
// request names. They are those of the Kafka APIs that do the same.
type rule struct {
	topic, group, cluster auth.Operation

	orCluster bool // the topic's operation on the cluster does as well
	listing   bool // the handler leaves out what the caller may not see
	changes   bool // it is written to the audit log
}

var rules = map[string]rule{
	procedure.RecordServiceProduceProcedure:      {topic: auth.Write},
	procedure.RecordServiceFetchProcedure:        {topic: auth.Read, group: auth.Describe},
	procedure.RecordServiceConsumeProcedure:      {topic: auth.Read, group: auth.Describe}, // Read with auto_commit
	procedure.RecordServiceInitProducerProcedure: {listing: true},                          // the Kafka server decides
	procedure.RecordServiceListOffsetsProcedure:  {topic: auth.Describe},

	procedure.TopicServiceCreateTopicProcedure:      {topic: auth.Create, orCluster: true}, // the Kafka server records it
	procedure.TopicServiceDeleteTopicProcedure:      {topic: auth.Delete, orCluster: true}, // the same
	procedure.TopicServiceListTopicsProcedure:       {listing: true},
	procedure.TopicServiceDescribeTopicProcedure:    {topic: auth.Describe}, // configurations take DescribeConfigs
	procedure.TopicServiceAlterTopicConfigProcedure: {topic: auth.AlterConfigs, changes: true},
	procedure.TopicServiceAddPartitionsProcedure:    {topic: auth.Alter}, // the Kafka server records it
	procedure.TopicServiceDeleteRecordsProcedure:    {topic: auth.Delete, changes: true},

	procedure.GroupServiceListGroupsProcedure:    {listing: true},
	procedure.GroupServiceDescribeGroupProcedure: {group: auth.Describe},
	procedure.GroupServiceCommitOffsetsProcedure: {group: auth.Read, topic: auth.Read},
	procedure.GroupServiceResetGroupProcedure:    {group: auth.Read, topic: auth.Read, changes: true},
	procedure.GroupServiceDeleteGroupProcedure:   {group: auth.Delete, changes: true},

	procedure.ClusterServiceGetStatusProcedure:        {cluster: auth.Describe},
	procedure.NodeServiceListNodesProcedure:           {cluster: auth.Describe},
	procedure.NodeServiceDescribeNodeProcedure:        {cluster: auth.Describe},
	procedure.NodeServiceDrainNodeProcedure:           {cluster: auth.Alter, changes: true},
	procedure.NodeServiceUndrainNodeProcedure:         {cluster: auth.Alter, changes: true},
	procedure.NodeServiceDecommissionNodeProcedure:    {cluster: auth.Alter, changes: true},
	procedure.OperationServiceListOperationsProcedure: {cluster: auth.Describe},
	procedure.OperationServiceGetOperationProcedure:   {cluster: auth.Describe},
}

// ours is false for gRPC's health checks, which anybody may call, and for reflection, which needs a login.
func ours(name string) bool { return strings.HasPrefix(name, "/raftsman.") }

// named returns the topic and the group that a request is about.
func named(msg any) (topic string, group *string) {
	switch m := msg.(type) {
	case interface{ GetTopic() string }:
		topic = m.GetTopic()
	case interface{ GetName() string }:
		topic = m.GetName()
	}
	switch m := msg.(type) {
	case interface{ GetGroup() string }:
		group = new(m.GetGroup())
	case interface{ GetPosition() *v1.Position }:
		if g := m.GetPosition().GetGroup(); g != nil {
			group = &g.Group
		}
	}
	return topic, group
}

// authorize applies a procedure's rule to a request.
func (g *Gateway) authorize(ctx context.Context, name string, msg any) error {
	r, declared := rules[name]
	if !declared {
		return refuse(connect.CodePermissionDenied, "BUG: no access rule is declared for %s", name)
	}
	caller := auth.CallerOf(ctx)
	topic, group := named(msg)
	switch m := msg.(type) {
	case *v1.ConsumeRequest:
		if m.GetPosition().GetGroup().GetAutoCommit() {
			r.group = auth.Read
		}
	case *v1.AlterTopicConfigRequest:
		if _, movesReplicas := m.GetSet()[config.ReplicationFactor]; movesReplicas {
			r.cluster = auth.Alter
		}
	case *v1.DeleteTopicRequest:
		return g.gate.AuthorizeTopicDeletion(&caller, name, topic)
	}
	if r.cluster != 0 {
		if err := g.gate.Authorize(&caller, name, r.cluster, auth.Cluster()); err != nil {
			return err
		}
	}
	if r.group != 0 && group != nil {
		if err := g.gate.Authorize(&caller, name, r.group, auth.Group(*group)); err != nil {
			return err
		}
	}
	if r.topic == 0 || r.orCluster && g.gate.Granted(&caller, r.topic, auth.Cluster()) {
		return nil
	}
	return g.gate.Authorize(&caller, name, r.topic, auth.Topic(topic))
}

// sees is for listings.
func (g *Gateway) sees(ctx context.Context, op auth.Operation, r auth.Resource) bool {
	return g.gate.Permits(new(auth.CallerOf(ctx)), op, r)
}

// guarded runs a unary procedure under its rule.
func (g *Gateway) guarded(ctx context.Context, req connect.AnyRequest, next connect.UnaryFunc) (connect.AnyResponse, error) {
	name := req.Spec().Procedure
	if !ours(name) {
		return next(ctx, req)
	}
	if err := checkLengths(req.Any()); err != nil {
		return nil, err
	}
	if err := g.authorize(ctx, name, req.Any()); err != nil {
		return nil, err
	}
	resp, err := next(ctx, req)
	if commit, ok := req.Any().(*v1.CommitOffsetsRequest); ok && err == nil {
		g.gate.ChangedRoutinely(new(auth.CallerOf(ctx)), name, auth.Group(commit.Group))
	}
	if dry, ok := req.Any().(interface{ GetValidateOnly() bool }); rules[name].changes && !(ok && dry.GetValidateOnly()) {
		resource, detail := auth.Cluster(), ""
		if topic, group := named(req.Any()); group != nil {
			resource = auth.Group(*group)
		} else if topic != "" {
			resource = auth.Topic(topic)
		}
		if err == nil { // a value that was refused may be one of Kafka's passwords
			detail = prototext.MarshalOptions{}.Format(req.Any().(proto.Message))
		}
		g.gate.Changed(new(auth.CallerOf(ctx)), name, resource.String(), detail, err)
	}
	return resp, err
}

// guardedStream applies a stream's rule to its request, and again before each message.
type guardedStream struct {
	connect.StreamingHandlerConn
	check   func(request any) error
	request any
}

func (g *Gateway) guardStream(ctx context.Context, conn connect.StreamingHandlerConn) connect.StreamingHandlerConn {
	name := conn.Spec().Procedure
	if !ours(name) {
		return conn
	}
	return &guardedStream{StreamingHandlerConn: conn, check: func(request any) error { return g.stillAllowed(ctx, name, request) }}
}

// stillAllowed is authorize for a request that has been running for a while.
func (g *Gateway) stillAllowed(ctx context.Context, name string, request any) error {
	if err := g.gate.Check(new(auth.CallerOf(ctx))); err != nil {
		return err
	}
	return g.authorize(ctx, name, request)
}

func (s *guardedStream) Receive(msg any) error {
	if err := s.StreamingHandlerConn.Receive(msg); err != nil {
		return err
	}
	if err := checkLengths(msg); err != nil {
		return err
	}
	s.request = msg
	return s.check(msg)
}

func (s *guardedStream) Send(msg any) error {
	if err := s.check(s.request); err != nil {
		return err
	}
	return s.StreamingHandlerConn.Send(msg)
}
