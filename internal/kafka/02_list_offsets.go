package kafka

import (
	"context"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListOffsets (key 2)
//
//	0    a list of offsets; we give one
//	1    one offset and its timestamp
//	2    isolation level
//	4    the client's leader epoch is checked, the offset's is told
//	6    flexible
//	7    -3, the record with the highest timestamp
//	8    -4, the start of the local log
//	9    -5, the last offset in tiered storage, or -1
//	10   a timeout for searches in tiered storage: 02_list_offsets_remote.go
//	11   -6, the first offset that is not uploaded, or -1 if the topic is not tiered
//
// Timestamps are exact: the first record, not batch, that is as late. A time
// after the last record gives offset -1 and no error. Whoever asks gets what a
// consumer does: some clients leave the replica id at 0.
var listOffsetsAPI = declaration{
	handler:  asynchronous((*controlServer).listOffsets),
	versions: versions(0, 11),
	shape:    mustShape("4 1@2+ [{ s [{ 4 4@4+ 8 4@0-0 }] }] 4@10+"),
	area:     recordsArea,
	rule:     rule{topic: auth.Describe},
	audit:    notAudited,
	route:    route{to: ToCustomRoute},
	refusal:  noRefusal,
	confirm:  notForGroups,
	minority: respondsAsUsual,

	responseShape: mustShape("4@2+ [{ s [{ 4 2 [8]@0-0 8@1+ 8@1+ 4@4+ }] }]"),
}

const (
	timeLatest       = -1
	timeEarliest     = -2
	timeMax          = -3
	timeLocalStart   = -4
	timeTieredEnd    = -5
	timeTieredUpload = -6
)

func (s *controlServer) listOffsets(ctx context.Context, x *exchange, req *kmsg.ListOffsetsRequest) {
	var all []asked
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			all = append(all, asked{req.Topics[i].Topic, p.Partition, p.CurrentLeaderEpoch})
		}
	}
	s.onceSettled(ctx, x, all, func() {
		resp, remote := s.offsetsAsked(ctx, x, req)
		if len(remote) == 0 {
			x.reply(resp)
			return
		}
		x.conn.wg.Go(func() {
			x.conn.searchRemote(ctx, SearchTimeout(req), remote)
			x.reply(resp)
		})
	})
}

// offsetsAsked returns the response, and the searches in tiered partitions that complete it.
func (s *controlServer) offsetsAsked(ctx context.Context, x *exchange, req *kmsg.ListOffsetsRequest) (resp *kmsg.ListOffsetsResponse, remote []func(context.Context)) {
	resp = kmsg.NewPtrListOffsetsResponse()
	named := make(map[topicPartition]int)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			named[topicPartition{t.Topic, p.Partition}]++
		}
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		denied := x.topic(t.Topic)
		for j := range t.Partitions {
			p := &t.Partitions[j]
			rp := kmsg.NewListOffsetsResponseTopicPartition()
			rp.Partition = p.Partition
			rp.Offset = -1
			rp.Timestamp = -1
			tp := topicPartition{t.Topic, p.Partition}
			err := denied
			if named[tp] == 0 {
				continue // answered already
			} else if err == nil && named[tp] > 1 {
				err = kerr.InvalidRequest
			}
			named[tp] = 0
			at := len(rt.Partitions)
			rt.Partitions = append(rt.Partitions, rp)
			switch {
			case err != nil:
				rt.Partitions[at].ErrorCode = codeOf(err)
			case s.mayWaitForStore(t.Topic, p):
				remote = append(remote, func(ctx context.Context) {
					s.answerOffset(ctx, x, req.IsolationLevel, t.Topic, p, &resp.Topics[i].Partitions[at])
				})
			default:
				s.answerOffset(ctx, x, req.IsolationLevel, t.Topic, p, &rt.Partitions[at])
			}
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp, remote
}

func (s *controlServer) answerOffset(ctx context.Context, x *exchange, isolation int8, topic string, p *kmsg.ListOffsetsRequestTopicPartition, rp *kmsg.ListOffsetsResponseTopicPartition) {
	err := s.listOffset(ctx, x.version, isolation, topic, p, rp)
	rp.ErrorCode = codeOf(err)
	s.unexpected(x, topic, err)
	found := err == nil && rp.Offset >= 0
	if found && x.version == 0 && p.MaxNumOffsets > 0 {
		rp.OldStyleOffsets = []int64{rp.Offset}
	}
}

type topicPartition struct {
	topic string
	index int32
}

// listOffset fills in the answer for one partition.
func (s *controlServer) listOffset(ctx context.Context, version int16, isolation int8, topic string, p *kmsg.ListOffsetsRequestTopicPartition, rp *kmsg.ListOffsetsResponseTopicPartition) error {
	part, err := s.partition(topic, p.Partition)
	if err != nil {
		return err
	}
	o, err := leading(part, p.CurrentLeaderEpoch)
	if err != nil {
		return err
	}
	if tagged.WantTiers.In(p) {
		if why := part.ReadOnly(); why != nil {
			tagged.ReadOnly.Set(rp, why.Error())
		}
		if tiers := part.DescribeTiers(); tiers != nil {
			tagged.Tiers.Set(rp, *tiers)
		}
	}
	if tagged.WantOrigin.In(p) {
		tagged.Origin.Set(rp, part.Origin())
	}
	var ok bool
	switch ts := p.Timestamp; {
	case ts >= 0:
		rp.Offset, rp.Timestamp, rp.LeaderEpoch, ok, err = part.OffsetForTimestamp(ctx, ts)
	case ts == timeLatest:
		rp.Offset = o.HighWatermark
		rp.LeaderEpoch = o.Epoch
		ok = true
		if isolation == readCommitted {
			rp.Offset = o.LastStable
		}
	case ts == timeEarliest:
		rp.Offset = o.Start
		rp.LeaderEpoch = part.EpochAt(o.Start)
		ok = true
	case ts == timeMax && version >= 7:
		rp.Offset, rp.Timestamp, rp.LeaderEpoch, ok, err = part.MaxTimestamp(ctx)
	case ts == timeLocalStart && version >= 8:
		start := part.Tiers().LocalStart
		rp.Offset = start
		rp.LeaderEpoch = part.EpochAt(start)
		ok = true
	case ts == timeTieredEnd && version >= 9:
		t := part.Tiers()
		rp.Offset = t.RemoteEnd - 1
		rp.LeaderEpoch = part.EpochAt(t.RemoteEnd - 1)
		ok = t.HasRemote
	case ts == timeTieredUpload && version >= 11:
		t := part.Tiers()
		rp.Offset = t.RemoteEnd
		rp.LeaderEpoch = part.EpochAt(t.RemoteEnd)
		ok = t.Tiered
	default:
		err = kerr.UnsupportedVersion
	}
	if searches(p.Timestamp) && isolation == readCommitted && rp.Offset >= o.LastStable {
		ok = false
	}
	if !ok || err != nil {
		rp.Offset = -1
		rp.Timestamp = -1
		rp.LeaderEpoch = -1
	}
	return err
}
