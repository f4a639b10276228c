package kafka

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DescribeProducers (key 61) (KIP-664)
//
// The producers that a partition remembers, with their open transactions. Any replica answers with
// what it has applied. Raftsman's own clients get only the leader's answer: from a follower that lags, a
// backup could miss a restore in progress, and a mirror an open transaction.
var describeProducersAPI = declaration{
	handler:  asynchronous((*controlServer).describeProducers),
	versions: versions(0, 0),
	shape:    mustShape("[{ s [4] }]"),
	area:     transactionsArea,
	rule:     rule{topic: auth.Read},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ s [{ 4 2 s [{ 8 4 4 8 4 8 }] }] }]"),
}

func (s *controlServer) describeProducers(ctx context.Context, x *exchange, req *kmsg.DescribeProducersRequest) {
	var all []asked
	for i := range req.Topics {
		for _, index := range req.Topics[i].Partitions {
			all = append(all, asked{req.Topics[i].Topic, index, -1})
		}
	}
	s.onceSettled(ctx, x, all, func() { x.reply(s.producersAsked(x, req)) })
}

func (s *controlServer) producersAsked(x *exchange, req *kmsg.DescribeProducersRequest) *kmsg.DescribeProducersResponse {
	resp := kmsg.NewPtrDescribeProducersResponse()
	seen := make(once[topicPartition])
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewDescribeProducersResponseTopic()
		rt.Topic = t.Topic
		for _, index := range t.Partitions {
			if !seen.first(topicPartition{t.Topic, index}) {
				continue
			}
			rp := kmsg.NewDescribeProducersResponseTopicPartition()
			rp.Partition = index
			part, err := s.authorizedPartition(x, t.Topic, index)
			if errors.Is(err, kerr.UnknownTopicOrPartition) {
				err = cmp.Or(checkTopicName(t.Topic), err)
			}
			if err == nil && x.fromOwnClient() {
				_, err = leading(part, -1)
			}
			var producers []backend.ProducerInfo
			if err == nil {
				producers, err = part.Producers()
			}
			for _, p := range producers {
				ap := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
				ap.ProducerID = p.ID
				ap.ProducerEpoch = int32(p.Epoch)
				ap.LastSequence = p.LastSequence
				ap.LastTimestamp = p.LastTime
				ap.CoordinatorEpoch = p.CoordinatorEpoch
				ap.CurrentTxnStartOffset = p.OpenAt
				rp.ActiveProducers = append(rp.ActiveProducers, ap)
			}
			if err != nil {
				s.partitionFailed(x, t.Topic, err)
			}
			rp.ErrorCode, rp.ErrorMessage = codeOf(err), messageOf(err)
			if err == nil && part.Mirrored() {
				rp.ErrorMessage = new(clientutil.MirroredMessage)
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}
