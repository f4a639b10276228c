package proxy

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
)

// Start implements kafka.ForwardSession. The declaration of the request's API, in package kafka, has its route.
func (s *session) Start(ctx context.Context, call *kafka.Call) {
	route := kafka.RouteOf(call.Request)
	switch route.To {
	case kafka.ToCoordinator:
		s.toCoordinator(ctx, call, route)
	case kafka.ToCustomRoute:
		customRoutes[kmsg.Key(call.Request.Key())](s, ctx, call)
	default:
		s.anyNode(ctx, call, nil)
	}
}

// A customRoute starts a request as kafka.ForwardSession.Start does.
type customRoute func(*session, context.Context, *kafka.Call)

// customRoutes has a function for each API that kafka.CustomRoutes lists.
var customRoutes = map[kmsg.Key]customRoute{
	// Split by the partitions' leaders.
	kmsg.Produce:              inOrder((*session).produce),
	kmsg.Fetch:                inOrder((*session).fetch),
	kmsg.ListOffsets:          inBackground((*session).listOffsets),
	kmsg.OffsetForLeaderEpoch: inBackground((*session).offsetForLeaderEpoch),
	kmsg.DeleteRecords:        inBackground((*session).deleteRecords),
	kmsg.DescribeProducers:    inBackground((*session).describeProducers),
	kmsg.WriteTxnMarkers:      inBackground((*session).writeTxnMarkers),

	// Split by coordinator.
	kmsg.OffsetFetch:               inBackground((*session).offsetFetch),
	kmsg.DescribeGroups:            inBackground((*session).describeGroups),
	kmsg.ConsumerGroupDescribe:     inBackground((*session).describeConsumerGroups),
	kmsg.ShareGroupDescribe:        inBackground((*session).describeShareGroups),
	kmsg.DescribeShareGroupOffsets: inBackground((*session).describeShareOffsets),
	kmsg.DeleteGroups:              inBackground((*session).deleteGroups),
	kmsg.DescribeTransactions:      inBackground((*session).describeTransactions),

	// Sent to all nodes.
	kmsg.ListGroups:       inBackground((*session).listGroups),
	kmsg.ListTransactions: inBackground((*session).listTransactions),
	kmsg.DescribeLogDirs:  inBackground((*session).describeLogDirs),

	// Routed by the broker that the request names.
	kmsg.AlterReplicaLogDirs:     inBackground((*session).alterReplicaLogDirs),
	kmsg.DescribeConfigs:         inOrder((*session).describeConfigs),
	kmsg.AlterConfigs:            inOrder((*session).alterConfigs),
	kmsg.IncrementalAlterConfigs: inOrder((*session).incrementalAlterConfigs),

	// Sent to any node, whose response is rewritten to show one broker.
	kmsg.Metadata:                rewritten((*session).rewriteMetadata),
	kmsg.DescribeTopicPartitions: rewritten((*session).rewriteTopicPartitions),
	kmsg.FindCoordinator:         rewritten((*session).rewriteCoordinators),
	kmsg.DescribeCluster:         rewritten((*session).rewriteCluster),
	kmsg.DescribeQuorum:          rewritten((*session).rewriteQuorum),
}

// inOrder runs a method in the connection's reader, so that requests reach the nodes in the order of their arrival.
func inOrder[Q kmsg.Request](start func(*session, context.Context, *kafka.Call, Q)) customRoute {
	return func(s *session, ctx context.Context, call *kafka.Call) {
		start(s, ctx, call, call.Request.(Q))
	}
}

// inBackground runs a method that waits for nodes in a goroutine of its own.
func inBackground[Q kmsg.Request](serve func(*session, *kafka.Call, Q)) customRoute {
	return func(s *session, _ context.Context, call *kafka.Call) {
		s.go_(func() { serve(s, call, call.Request.(Q)) })
	}
}

// rewritten forwards a request to any node, and lets a method change the response.
func rewritten[Q kmsg.Request, P kmsg.Response](rewrite func(*session, Q, P)) customRoute {
	return func(s *session, ctx context.Context, call *kafka.Call) {
		s.anyNode(ctx, call, func(resp kmsg.Response) { rewrite(s, call.Request.(Q), resp.(P)) })
	}
}
