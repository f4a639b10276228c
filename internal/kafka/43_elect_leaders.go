package kafka

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ElectLeaders (key 43) (KIP-183, KIP-460)
//
//	1    preferred or unclean election
//	2    flexible
//
// A preferred leader is the first of a partition's replicas; the winner sees to
// it that the leadership is handed over, without a gap. Null topics are all
// partitions, and those that need no election are left out then. An unclean
// election, which would lose acknowledged records, is refused. Any node takes
// it, and it does not wait in the reader.
var electLeadersAPI = declaration{
	handler:  asynchronous((*controlServer).electLeaders),
	versions: versions(0, 2),
	shape:    mustShape("1@1+ [{ s [4] }] 4"),
	area:     administrationArea,
	rule:     rule{cluster: auth.Alter},
	audit:    audited(auditElectLeaders),
	route:    route{to: ToAnyNode},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,
}

const electUnclean = 1

func (s *controlServer) electLeaders(ctx context.Context, x *exchange, req *kmsg.ElectLeadersRequest) {
	x.conn.wg.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(req.TimeoutMillis))
		defer cancel()
		x.reply(s.elect(ctx, x, req))
	})
}

func (s *controlServer) elect(ctx context.Context, x *exchange, req *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	if x.version >= 1 && req.ElectionType != 0 && req.ElectionType != electUnclean {
		resp.ErrorCode = kerr.InvalidRequest.Code
		return resp
	}
	var partitions []backend.TopicPartition
	denied := x.cluster()
	resp.ErrorCode = codeOf(denied)
	if req.Topics == nil && denied == nil {
		for _, t := range s.backend.Topics() {
			for _, p := range t.Partitions {
				partitions = append(partitions, backend.TopicPartition{Topic: t.Name, Index: p.Index})
			}
		}
	}
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			partitions = append(partitions, backend.TopicPartition{Topic: req.Topics[i].Topic, Index: p})
		}
	}
	partitions = distinct(partitions, func(tp backend.TopicPartition) backend.TopicPartition { return tp })
	errs := slices.Repeat([]error{denied}, len(partitions))
	if denied == nil {
		errs = s.electEach(ctx, x, partitions, x.version >= 1 && req.ElectionType == electUnclean)
	}
	topics := make(map[string]int)
	for i, tp := range partitions {
		if req.Topics == nil && errors.Is(errs[i], kerr.ElectionNotNeeded) {
			continue
		}
		s.unexpected(x, tp.Topic, errs[i])
		at, known := topics[tp.Topic]
		if !known {
			at = len(resp.Topics)
			topics[tp.Topic] = at
			rt := kmsg.NewElectLeadersResponseTopic()
			rt.Topic = tp.Topic
			resp.Topics = append(resp.Topics, rt)
		}
		rp := kmsg.NewElectLeadersResponseTopicPartition()
		rp.Partition = tp.Index
		rp.ErrorCode = codeOf(errs[i])
		rp.ErrorMessage = messageOf(errs[i])
		resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, rp)
	}
	return resp
}

// electEach elects leaders, and answers each partition.
func (s *controlServer) electEach(ctx context.Context, x *exchange, partitions []backend.TopicPartition, unclean bool) []error {
	errs := make([]error, len(partitions))
	var wanted []backend.TopicPartition
	var at []int
	live := s.live(x.conn.listener)
	for i, tp := range partitions {
		info, ok := s.backend.Topic(tp.Topic)
		if !ok || tp.Index < 0 || int(tp.Index) >= len(info.Partitions) {
			errs[i] = backend.Errorf(kerr.UnknownTopicOrPartition, "No such topic as %s", tp.Topic)
			if ok {
				errs[i] = backend.Errorf(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", tp.Topic, tp.Index)
			}
			continue
		}
		p := &info.Partitions[tp.Index]
		switch led := live.has(p.Leader); {
		case unclean && led, !unclean && led && len(p.Replicas) > 0 && p.Replicas[0] == p.Leader:
			errs[i] = kerr.ElectionNotNeeded
		case unclean:
			errs[i] = backend.Errorf(kerr.EligibleLeadersNotAvailable,
				"Unclean leader election is not supported: it would lose acknowledged records. Bring replicas back until a majority is there; if they are lost permanently see raftsman partition recover.")
		default:
			wanted = append(wanted, tp)
			at = append(at, i)
		}
	}
	if len(wanted) > 0 {
		for j, err := range s.backend.ElectLeaders(ctx, wanted) {
			errs[at[j]] = err
		}
	}
	return errs
}

func auditElectLeaders(x *exchange, _ *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			x.auditf(auth.Topic(t.Topic), p.ErrorCode, "partition %d", p.Partition)
		}
	}
}
