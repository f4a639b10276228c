package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// FindCoordinator (key 10)
//
//	0    groups; librdkafka takes it as the sign of a broker that knows lz4
//	1    the kind of key: group, transaction, share group (6)
//	3    flexible
//	4    many keys in one request
//
// The coordinator of a group is the leader of the group's partition of
// __consumer_offsets, which the first request creates. As long as there is no
// such leader clients get COORDINATOR_NOT_AVAILABLE, which they retry. The same holds
// for a transactional id and __transaction_state.
var findCoordinatorAPI = declaration{
	handler:  synchronous((*controlServer).findCoordinator),
	versions: versions(0, 6),
	shape:    mustShape("s@0-3 1@1+ [s]@4+"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Describe, transaction: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute, repeatable: true},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: &minorityRule{unserved: lacksCoordinator},

	responseShape: mustShape("4@1+ 2@0-3 s@1-3 4@0-3 s@0-3 4@0-3 [{ s 4 s 4 2 s }]@4+"),
}

var errNoSuchKind = backend.Errorf(kerr.InvalidRequest, "coordinators of this kind are not supported")

func (s *controlServer) findCoordinator(ctx context.Context, x *exchange, req *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Limits.MetadataWait)
	defer cancel()
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if x.version < 4 {
		b, err := s.coordinatorOf(ctx, x, req.CoordinatorType, req.CoordinatorKey)
		s.unexpected(x, req.CoordinatorKey, err)
		resp.ErrorCode = codeOf(err)
		resp.ErrorMessage = messageOf(err)
		resp.NodeID = b.ID
		resp.Host = b.Host
		resp.Port = b.Port
		return resp
	}
	for _, key := range req.CoordinatorKeys {
		b, err := s.coordinatorOf(ctx, x, req.CoordinatorType, key)
		s.unexpected(x, key, err)
		c := kmsg.NewFindCoordinatorResponseCoordinator()
		c.Key = key
		c.ErrorCode = codeOf(err)
		c.ErrorMessage = messageOf(err)
		c.NodeID = b.ID
		c.Host = b.Host
		c.Port = b.Port
		resp.Coordinators = append(resp.Coordinators, c)
	}
	return resp
}

// coordinatorOf finds the coordinator of a key and its address.
func (s *controlServer) coordinatorOf(ctx context.Context, x *exchange, kind int8, key string) (backend.Broker, error) {
	none := backend.Broker{ID: -1, Port: -1}
	node := int32(-1)
	err := errNoSuchKind
	switch kind {
	case GroupKey:
		err = x.group(key)
		if err == nil {
			node, err = s.backend.GroupCoordinator(ctx, key)
		}
	case TransactionKey:
		err = x.transactional(key)
		if err == nil {
			node, err = s.opts.Transactions.TransactionCoordinator(ctx, key)
		}
	}
	if err != nil {
		return none, err
	}
	b, ok := s.live(x.conn.listener)[node]
	if !ok {
		return none, backend.Errorf(kerr.CoordinatorNotAvailable, "the coordinator, node %d, can't be reached", node)
	}
	return b, nil
}

// lacksCoordinator reports whether a response has an error for any key.
func lacksCoordinator(response kmsg.Response) bool {
	resp := response.(*kmsg.FindCoordinatorResponse)
	failed := func(c kmsg.FindCoordinatorResponseCoordinator) bool { return c.ErrorCode != 0 }
	return resp.ErrorCode != 0 || slices.ContainsFunc(resp.Coordinators, failed)
}
