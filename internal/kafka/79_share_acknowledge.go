package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// ShareAcknowledge (key 79) (KIP-932)
//
//	2    renewals, and the lock timeout in the response (KIP-1222)
//
// It is served as a ShareFetch that asks for no records and leaves the session's partitions alone.
var shareAcknowledgeAPI = declaration{
	handler:  dataPath((*Server).shareAcknowledge),
	versions: versions(1, 2),
	shape:    mustShape("s s 4 1@2+ " + shareTopicsShape),
	area:     shareGroupsArea,
	rule:     rule{group: auth.Read, topic: auth.Read},
	audit:    notAudited,
	route:    route{to: toGateway},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	frame: pooledFrame,
}

// shareTopicsShape is the part that both requests have.
const shareTopicsShape = "[{ 16 [{ 4 [{ 8 8 [1] }] }] }]"

func (s *Server) shareAcknowledge(ctx context.Context, x *exchange, req *kmsg.ShareAcknowledgeRequest) {
	fetch := &kmsg.ShareFetchRequest{Version: req.Version, GroupID: req.GroupID, MemberID: req.MemberID, ShareSessionEpoch: req.ShareSessionEpoch, IsRenewAck: req.IsRenewAck}
	for _, t := range req.Topics {
		ft := kmsg.ShareFetchRequestTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			fp := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
			for _, b := range p.AcknowledgementBatches {
				fp.AcknowledgementBatches = append(fp.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(b))
			}
			ft.Partitions = append(ft.Partitions, fp)
		}
		fetch.Topics = append(fetch.Topics, ft)
	}
	s.shareFetch(ctx, x, fetch)
}

func acksOf(req *kmsg.ShareFetchRequest) map[SharePartition][]share.Ack {
	acks := map[SharePartition][]share.Ack{}
	for _, t := range req.Topics {
		for _, rp := range t.Partitions {
			p := SharePartition{t.TopicID, rp.Partition}
			for _, b := range rp.AcknowledgementBatches {
				acks[p] = append(acks[p], share.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
		}
	}
	return acks
}

// acknowledge starts all acknowledgements before it waits for any, so that they can share commits.
func (c *ShareCall) acknowledge() {
	waits := make(map[SharePartition]func() error, len(c.Acks))
	for p, acks := range c.Acks {
		part, err := c.lookup(p)
		if err == nil && !c.Request.IsRenewAck && slices.ContainsFunc(acks, renews) {
			err = backend.Errorf(kerr.InvalidRequest, "a renewal needs version 2 of the request, with IsRenewAck")
		}
		c.Result(p).AckErr = err
		if err == nil {
			waits[p] = c.s.opts.Shares.Acknowledge(part, c.session.group, c.session.member, acks)
		}
	}
	for p, wait := range waits {
		r := c.Result(p)
		r.AckErr = wait()
		if r.AckErr == nil {
			c.s.shareMetrics.count(c.Acks[p])
		}
	}
}

func renews(a share.Ack) bool { return slices.Contains(a.Types, share.Renew) }
