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

// WriteTxnMarkers (key 27), versions 0-2 (KIP-664)
//
//	1    flexible
//
// An operator aborts a producer's open transaction in single partitions, for one that its
// coordinator has lost. Coordinators do not use this API, so it commits nothing.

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
