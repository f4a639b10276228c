package proxy

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/kafka"
)

func (s *session) describeShareGroups(call *kafka.Call, req *kmsg.ShareGroupDescribeRequest) {
	resp := kmsg.NewPtrShareGroupDescribeResponse()
	resp.Groups = byCoordinator(s, call, ofGroup, req.GroupIDs, func(some []string) kmsg.Request {
		sub := *req
		sub.GroupIDs = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.ShareGroupDescribeResponseGroup)) {
		for _, g := range resp.(*kmsg.ShareGroupDescribeResponse).Groups {
			each(g.GroupID, g.ErrorCode, g)
		}
	}, group.Refuse)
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
	resp.Groups = byCoordinator(s, call, ofGroup, names, func(some []string) kmsg.Request {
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
	}, refuseShareOffsets)
	call.Reply(resp)
}

// refuseShareOffsets is the error response to a request about share groups' offsets.
func refuseShareOffsets(req kmsg.Request, err *kerr.Error) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.AlterShareGroupOffsetsRequest:
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: err.Code}
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: err.Code}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
		for _, g := range req.Groups {
			resp.Groups = append(resp.Groups, kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID, ErrorCode: err.Code})
		}
		return resp
	}
	panic("BUG: not a request about share offsets: " + kmsg.NameForKey(req.Key()))
}

func shareOffsetsRoute[Q kmsg.Request](name func(Q) string) coordinatorRoute {
	route := groupRoute(leadingCode(0), name)
	route.refuse = refuseShareOffsets
	return route
}
