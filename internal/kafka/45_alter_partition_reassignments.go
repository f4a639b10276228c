package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// AlterPartitionReassignments (key 45) (KIP-455)
//
//	0    flexible
//	1    the client may forbid another number of replicas (KIP-860)
//
// Each partition becomes a move of the winner's (docs/operations/nodes.md).
// The answer comes when it is under way or waits for its turn. Another target
// for a partition that is moving takes the place of the first; null stops it,
// or gets an error. Any node takes it, and it does not wait in the
// reader.
var alterReassignmentsAPI = declaration{
	handler:  asynchronous((*controlServer).alterReassignments),
	versions: versions(0, 1),
	shape:    mustShape("4 1@1+ [{ s [{ 4 [4] }] }]"),
	area:     administrationArea,
	rule:     rule{cluster: auth.Alter},
	audit:    audited(auditAlterReassignments),
	route:    route{to: ToAnyNode},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

func (s *controlServer) alterReassignments(ctx context.Context, x *exchange, req *kmsg.AlterPartitionAssignmentsRequest) {
	x.conn.wg.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(req.TimeoutMillis))
		defer cancel()
		x.reply(s.reassign(ctx, x, req))
	})
}

func (s *controlServer) reassign(ctx context.Context, x *exchange, req *kmsg.AlterPartitionAssignmentsRequest) *kmsg.AlterPartitionAssignmentsResponse {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = x.version < 1 || req.AllowReplicationFactorChange
	if err := x.cluster(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = codeOf(err), messageOf(err)
		return resp
	}
	var moves []backend.Reassignment
	var at []*kmsg.AlterPartitionAssignmentsResponseTopicPartition
	seen := make(map[backend.TopicPartition]bool)
	resp.Topics = make([]kmsg.AlterPartitionAssignmentsResponseTopic, len(req.Topics))
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := &resp.Topics[i]
		rt.Default()
		rt.Topic = t.Topic
		rt.Partitions = make([]kmsg.AlterPartitionAssignmentsResponseTopicPartition, len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			rp := &rt.Partitions[j]
			rp.Default()
			rp.Partition = p.Partition
			tp := backend.TopicPartition{Topic: t.Topic, Index: p.Partition}
			err := s.checkReassignment(tp, p.Replicas, resp.AllowReplicationFactorChange)
			if seen[tp] {
				err = backend.Errorf(kerr.InvalidRequest, "%s-%d is named more than once", tp.Topic, tp.Index)
			}
			seen[tp] = true
			if err == nil {
				moves = append(moves, backend.Reassignment{TopicPartition: tp, Replicas: p.Replicas})
				at = append(at, rp)
			}
			rp.ErrorCode, rp.ErrorMessage = codeOf(err), messageOf(err)
		}
	}
	if len(moves) == 0 {
		return resp
	}
	for i, err := range s.backend.Reassign(ctx, moves) {
		s.unexpected(x, moves[i].Topic, err)
		at[i].ErrorCode, at[i].ErrorMessage = codeOf(err), messageOf(err)
	}
	return resp
}

func (s *controlServer) checkReassignment(tp backend.TopicPartition, replicas []int32, resize bool) error {
	info, ok := s.backend.Topic(tp.Topic)
	if !ok || tp.Index < 0 || int(tp.Index) >= len(info.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	if replicas == nil {
		return nil
	}
	if err := checkReplicas(replicas); err != nil {
		return err
	}
	p := &info.Partitions[tp.Index]
	if have := len(p.Replicas) - p.Leaving; !resize && have > 0 && have != len(replicas) {
		return backend.Errorf(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d", have, len(replicas))
	}
	return nil
}

func auditAlterReassignments(x *exchange, req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse) {
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			x.auditf(auth.Topic(t.Topic), p.ErrorCode, "partition %d to nodes %v", p.Partition, req.Topics[i].Partitions[j].Replicas)
		}
	}
}
