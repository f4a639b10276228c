package proxy

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
)

func (s *session) describeShareGroups(call *kafka.Call, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	resp.Groups = byCoordinator(s, call, kafka.GroupKey, req.GroupIDs, func(some []string) kmsg.Request {
		sub := *req
		sub.GroupIDs = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.ShareGroupDescribeResponseGroup)) {
		for _, g := range resp.(*kmsg.ShareGroupDescribeResponse).Groups {
			each(g.GroupID, g.ErrorCode, g)
		}
	})
	call.Reply(resp)
}

func (s *session) describeShareOffsets(call *kafka.Call, req *kmsg.DescribeShareGroupOffsetsRequest) {
	asked := make(map[string]kmsg.DescribeShareGroupOffsetsRequestGroup)
	var names []string
	for _, g := range req.Groups {
		asked[g.GroupID] = g
		names = append(names, g.GroupID)
	}
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	resp.Groups = byCoordinator(s, call, kafka.GroupKey, names, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = nil
		for _, name := range some {
			sub.Groups = append(sub.Groups, asked[name])
		}
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.DescribeShareGroupOffsetsResponseGroup)) {
		for _, g := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
			each(g.GroupID, g.ErrorCode, g)
		}
	})
	call.Reply(resp)
}
