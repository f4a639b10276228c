package kafka

import (
	"cmp"
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// DeleteRecords (key 21) (KIP-107)
//
//	2    flexible
//
// The partition's leader raises its log start; -1 is the high watermark. An
// offset below the log start changes nothing. The answer comes when that is
// committed, so that it survives the leader, with the log start as the low
// watermark. It does not wait in the reader. A tagged field asks for the message of an error.
var deleteRecordsAPI = declaration{
	handler:  asynchronous((*controlServer).deleteRecords),
	versions: versions(0, 2),
	shape:    mustShape("[{ s [{ 4 8 }] }] 4"),
	area:     recordsArea,
	rule:     rule{topic: auth.Delete},
	audit:    audited(auditDeleteRecords),
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4 [{ s [{ 4 8 2 }] }]"),
}

// maxDeletes bounds how many partitions of one request are being changed at a
// time.
const maxDeletes = 64

func (s *controlServer) deleteRecords(ctx context.Context, x *exchange, req *kmsg.DeleteRecordsRequest) {
	x.conn.wg.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, s.adminTimeout(req.TimeoutMillis))
		defer cancel()
		resp := kmsg.NewPtrDeleteRecordsResponse()
		slots := make(chan struct{}, maxDeletes)
		var wg sync.WaitGroup
		for i := range req.Topics {
			t := &req.Topics[i]
			rt := kmsg.NewDeleteRecordsResponseTopic()
			rt.Topic = t.Topic
			rt.Partitions = make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
			protection := sync.OnceValue(func() error { return s.backend.CheckProtection(ctx, t.Topic) })
			for j := range t.Partitions {
				slots <- struct{}{}
				wg.Go(func() {
					defer func() { <-slots }()
					rt.Partitions[j] = s.deletePartition(ctx, x, t.Topic, &t.Partitions[j], protection)
				})
			}
			resp.Topics = append(resp.Topics, rt)
		}
		wg.Wait()
		x.reply(resp)
	})
}

func (s *controlServer) deletePartition(ctx context.Context, x *exchange, topic string, p *kmsg.DeleteRecordsRequestTopicPartition, protection func() error) kmsg.DeleteRecordsResponseTopicPartition {
	rp := kmsg.NewDeleteRecordsResponseTopicPartition()
	rp.Partition = p.Partition
	rp.LowWatermark = -1
	part, err := s.authorizedPartition(x, topic, p.Partition)
	if err == nil && p.Offset < -1 {
		err = kerr.OffsetOutOfRange
	}
	if err == nil && backend.InternalTopic(topic) {
		err = errInternalTopic(topic)
	}
	if err == nil {
		err = s.refuseRegistry(topic)
	}
	if err == nil {
		s.settle(ctx, x.conn.stop, []electing{{part, -1}})
		part, err = s.partition(topic, p.Partition)
	}
	if err == nil {
		offset := p.Offset
		protected := protection()
		if protected != nil {
			offset = 0 // deletes nothing, but finds the other refusals, so that nobody lifts the protection in vain
		}
		rp.LowWatermark, err = part.DeleteRecords(ctx, offset)
		err = cmp.Or(err, protected)
	}
	if err != nil {
		if tagged.WantTrimMessage.In(p) {
			tagged.TrimMessage.Set(&rp, *messageOf(err))
		}
		rp.LowWatermark = -1
		s.partitionFailed(x, topic, err)
	}
	rp.ErrorCode = codeOf(err)
	return rp
}

func auditDeleteRecords(x *exchange, req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse) {
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			requested := &req.Topics[i].Partitions[j]
			isPreview := requested.Offset == 0 && tagged.WantTrimMessage.In(requested)
			if !isPreview {
				x.auditf(auth.Topic(t.Topic), p.ErrorCode, "partition %d now starts at %d", p.Partition, p.LowWatermark)
			}
		}
	}
}
