package kafka

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// WriteTxnMarkers (key 27) (KIP-664)
//
//	1    flexible
//
// An operator aborts a producer's open transaction in single partitions, for one that its
// coordinator has lost. Coordinators do not use this API, so it commits nothing.
var writeTxnMarkersAPI = declaration{
	handler:  background((*controlServer).writeTxnMarkers),
	versions: versions(0, 2),
	shape:    mustShape("[{ 8 2 1 [{ s [4] }] 4 1@2+ }]"),
	area:     transactionsArea,
	rule:     rule{cluster: auth.Alter}, // or ClusterAction
	audit:    audited(auditWriteTxnMarkers),
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("[{ 8 [{ s [{ 4 2 }] }] }]"),
}

var errCommitMarker = backend.Errorf(kerr.InvalidRequest, "only a transaction's coordinator can commit it")

func (s *controlServer) writeTxnMarkers(ctx context.Context, x *exchange, req *kmsg.WriteTxnMarkersRequest) *kmsg.WriteTxnMarkersResponse {
	refused := x.hasTransactions()
	if !s.opts.Gate.Granted(x.caller, auth.ClusterAction, auth.Cluster()) {
		refused = cmp.Or(x.cluster(), refused)
	}
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		rm := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			rt := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, index := range t.Partitions {
				err := refused
				if err == nil {
					err = s.abortIn(ctx, &m, t.Topic, index)
				}
				rt.Partitions = append(rt.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: index, ErrorCode: x.txnFailed(t.Topic, err)})
			}
			rm.Topics = append(rm.Topics, rt)
		}
		resp.Markers = append(resp.Markers, rm)
	}
	return resp
}

func (s *controlServer) abortIn(ctx context.Context, m *kmsg.WriteTxnMarkersRequestMarker, topic string, index int32) error {
	if m.Committed {
		return errCommitMarker
	}
	p, err := s.txnPartition(topic, index)
	if err != nil {
		return err
	}
	return s.opts.Transactions.AbortInPartition(ctx, txn.Producer{ID: m.ProducerID, Epoch: m.ProducerEpoch}, m.CoordinatorEpoch, p)
}

func auditWriteTxnMarkers(x *exchange, _ *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse) {
	for _, m := range resp.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				x.auditf(auth.Topic(t.Topic), p.ErrorCode, "abort producer %d in partition %d", m.ProducerID, p.Partition)
			}
		}
	}
}
