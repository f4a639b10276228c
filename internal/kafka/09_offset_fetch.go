package kafka

import (
	"context"
	"slices"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OffsetFetch (key 9)
//
//	1    offsets from the coordinator; errors partition by partition
//	2    no topics (null) means all that the group has; an error of the whole
//	5    leader epochs
//	6    flexible
//	7    require stable: UNSTABLE_OFFSET_COMMIT while a transaction has an offset
//	8    many groups in one request
//	9    members of KIP-848 groups
//	10   topic ids
//
// A partition without a committed offset, of any group, has offset -1 and no
// error. Answers are verified: they are not older than the request.
var offsetFetchAPI = declaration{
	handler:  asynchronous((*controlServer).offsetFetch),
	versions: versions(1, 10),
	shape:    mustShape("s@0-7 [{ s [4] }]@0-7 [{ s s@9+ 4@9+ [{ s@8-9 16@10+ [4] }] }]@8+ 1@7+"),
	area:     consumerGroupsArea,
	rule:     rule{group: auth.Describe, topic: auth.Describe},
	audit:    notAudited,
	route: route{
		to:        ToCoordinator,
		key:       offsetFetchKey,
		otherwise: ToCustomRoute,
		errorCode: decodedCode(offsetFetchCode),
	},
	refusal:  groupRefusal,
	confirm:  confirmLeader,
	minority: respondsAsUsual,

	responseShape: mustShape("4@3+ [{ s [{ 4 8 4@5+ s 2 }] }]@0-7 2@2-7 [{ s [{ s@8-9 16@10+ [{ 4 8 4 s 2 }] }] 2 }]@8+"),
}

func (s *controlServer) offsetFetch(_ context.Context, x *exchange, req *kmsg.OffsetFetchRequest) {
	if x.version < 8 {
		s.coordinateWith(x, req.Group, req, func(resp kmsg.Response, err error) {
			if err != nil {
				resp = x.refusal(req, err)
			}
			fetched := resp.(*kmsg.OffsetFetchResponse)
			if err == nil {
				fetched.Topics = visibleOffsets(x, fetched.Topics, req.Topics == nil, func(t *kmsg.OffsetFetchResponseTopic) string { return t.Topic }, denyOffsets)
			}
			x.replyOffsets(fetched)
		})
		return
	}
	groups := askedOnce(req.Groups)
	all := newGather(len(groups), func(groups []kmsg.OffsetFetchResponseGroup) {
		resp := kmsg.NewPtrOffsetFetchResponse()
		resp.Groups = groups
		x.replyOffsets(resp)
	})
	for i := range groups {
		s.fetchGroup(x, req, &groups[i], func(g kmsg.OffsetFetchResponseGroup) { all.settle(i, g) })
	}
}

// replyOffsets answers, but ends the connection where librdkafka would be told
// NOT_COORDINATOR. It asks again when a connection is lost, and not after that answer:
// it would never read the partitions (librdkafka#5586).
func (x *exchange) replyOffsets(resp *kmsg.OffsetFetchResponse) {
	moved := resp.ErrorCode == kerr.NotCoordinator.Code
	for i := range resp.Groups {
		moved = moved || resp.Groups[i].ErrorCode == kerr.NotCoordinator.Code
	}
	if !moved || !x.conn.librdkafka.Load() {
		x.reply(resp)
		return
	}
	x.conn.abort(kerr.NotCoordinator)
	x.silence()
}

// askedOnce leaves out what is asked for again: all offsets of a group, or a
// partition's.
func askedOnce(groups []kmsg.OffsetFetchRequestGroup) (out []kmsg.OffsetFetchRequestGroup) {
	type partition struct {
		group, topic string
		id           [16]byte
		index        int32
	}
	whole := make(once[string])
	parts := make(once[partition])
	for _, g := range groups {
		if g.Topics == nil && !whole.first(g.Group) {
			continue
		}
		for i := range g.Topics {
			t := &g.Topics[i]
			t.Partitions = slices.DeleteFunc(t.Partitions, func(index int32) bool {
				return !parts.first(partition{g.Group, t.Topic, t.TopicID, index})
			})
		}
		out = append(out, g)
	}
	return out
}

// fetchGroup asks for the offsets of one group of many.
func (s *controlServer) fetchGroup(x *exchange, req *kmsg.OffsetFetchRequest, g *kmsg.OffsetFetchRequestGroup, done func(kmsg.OffsetFetchResponseGroup)) {
	byID := x.version >= 10
	var unknown []kmsg.OffsetFetchResponseGroupTopic // topic ids that mean nothing
	if byID {
		known := g.Topics[:0:0]
		for _, t := range g.Topics {
			info, err := s.groupTopic(x, byID, t.Topic, t.TopicID)
			if err != nil {
				unknown = append(unknown, noOffsets(t, codeOf(err)))
				continue
			}
			t.Topic = info.Name
			known = append(known, t)
		}
		if g.Topics != nil && known == nil { // null means all topics
			known = []kmsg.OffsetFetchRequestGroupTopic{}
		}
		g.Topics = known
	}
	one := *req
	one.Groups = []kmsg.OffsetFetchRequestGroup{*g}
	s.coordinateWith(x, g.Group, &one, func(resp kmsg.Response, err error) {
		rg := kmsg.NewOffsetFetchResponseGroup()
		rg.Group = g.Group
		if err != nil {
			rg.ErrorCode = codeOf(err)
		} else if groups := resp.(*kmsg.OffsetFetchResponse).Groups; len(groups) == 1 {
			rg = groups[0]
		}
		if rg.ErrorCode == 0 {
			rg.Topics = visibleOffsets(x, rg.Topics, g.Topics == nil, func(t *kmsg.OffsetFetchResponseGroupTopic) string { return t.Topic }, denyGroupOffsets)
			rg.Topics = slices.Concat(rg.Topics, unknown)
			if byID {
				rg.Topics = s.withIDs(rg.Topics)
			}
		}
		done(rg)
	})
}

// visibleOffsets hides the offsets of topics that the caller may not describe: a listing of all
// leaves them out, and those that were named are denied.
func visibleOffsets[T any](x *exchange, topics []T, listing bool, name func(*T) string, deny func(*T, int16)) (visible []T) {
	for _, t := range topics {
		if listing && !x.seesTopic(name(&t)) {
			continue
		}
		if err := x.topic(name(&t)); err != nil {
			deny(&t, codeOf(err))
		}
		visible = append(visible, t)
	}
	return visible
}

func denyOffsets(t *kmsg.OffsetFetchResponseTopic, code int16) {
	for i, p := range t.Partitions {
		t.Partitions[i] = kmsg.OffsetFetchResponseTopicPartition{Partition: p.Partition, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: code}
	}
}

func denyGroupOffsets(t *kmsg.OffsetFetchResponseGroupTopic, code int16) {
	for i, p := range t.Partitions {
		t.Partitions[i] = kmsg.OffsetFetchResponseGroupTopicPartition{Partition: p.Partition, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: code}
	}
}

// withIDs sees to it that all topics have an id: of those that the client did not
// name the coordinator knows the names only. Those that are gone are left out.
func (s *controlServer) withIDs(topics []kmsg.OffsetFetchResponseGroupTopic) []kmsg.OffsetFetchResponseGroupTopic {
	named := topics[:0:0]
	for _, t := range topics {
		if t.TopicID == [16]byte{} {
			info, ok := s.backend.Topic(t.Topic)
			if !ok {
				continue
			}
			t.TopicID = info.ID
		}
		named = append(named, t)
	}
	return named
}

func noOffsets(t kmsg.OffsetFetchRequestGroupTopic, code int16) kmsg.OffsetFetchResponseGroupTopic {
	rt := kmsg.NewOffsetFetchResponseGroupTopic()
	rt.Topic = t.Topic
	rt.TopicID = t.TopicID
	for _, index := range t.Partitions {
		rp := kmsg.NewOffsetFetchResponseGroupTopicPartition()
		rp.Partition = index
		rp.Offset = -1
		rp.ErrorCode = code
		rp.Metadata = new(string)
		rt.Partitions = append(rt.Partitions, rp)
	}
	return rt
}

// offsetFetchKey returns the group of a request that is about exactly one.
func offsetFetchKey(request kmsg.Request) (CoordinatorKey, bool) {
	req := request.(*kmsg.OffsetFetchRequest)
	switch {
	case req.Version < 8:
		return CoordinatorKey{Type: GroupKey, Name: req.Group}, true
	case len(req.Groups) == 1:
		return CoordinatorKey{Type: GroupKey, Name: req.Groups[0].Group}, true
	}
	return CoordinatorKey{}, false
}

// offsetFetchCode returns the error of the one group, wherever the response's version has it.
func offsetFetchCode(resp *kmsg.OffsetFetchResponse) int16 {
	if len(resp.Groups) > 0 {
		return resp.Groups[0].ErrorCode
	}
	if resp.ErrorCode != 0 {
		return resp.ErrorCode
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}
