package proxy

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/kafka"
)

// byCoordinator splits a request about several consumer groups or transactional ids by coordinator,
// and returns a result for each. request builds one coordinator's part, and results unpacks a
// response to it.
func byCoordinator[R any](s *session, call *kafka.Call, kind int8, groups []string, request func(some []string) kmsg.Request,
	results func(resp kmsg.Response, each func(group string, code int16, r R)),
) []R {
	told := make(map[string]R)
	refuse := func(some []string, err *kerr.Error) {
		results(kafka.Refuse(request(some), err), func(group string, _ int16, r R) { told[group] = r })
	}
	nodes := make(map[int32][]string)
	for _, group := range groups {
		if node, err := s.coordinator(s.ctx, kafka.CoordinatorKey{Type: kind, Name: group}); err != nil {
			refuse([]string{group}, coordinatorError(err))
		} else {
			nodes[node] = append(nodes[node], group)
		}
	}
	type answer struct {
		node int32
		resp kmsg.Response
		err  error
	}
	ch := make(chan answer, len(nodes))
	for node, some := range nodes {
		s.go_(func() {
			resp, err := s.ask(node, request(some), call.ClientID(), groupLimit)
			ch <- answer{node, resp, err}
		})
	}
	for range nodes {
		a := <-ch
		if a.err != nil {
			refuse(nodes[a.node], kerr.CoordinatorNotAvailable)
			for _, group := range nodes[a.node] {
				s.g.view.forgetCoordinator(kafka.CoordinatorKey{Type: kind, Name: group}, a.node)
			}
			continue
		}
		refuse(nodes[a.node], kerr.UnknownServerError) // if the node leaves it out
		results(a.resp, func(group string, code int16, r R) {
			if kafka.MovedCoordinator(code) {
				s.g.view.forgetCoordinator(kafka.CoordinatorKey{Type: kind, Name: group}, a.node)
			}
			told[group] = r
		})
	}
	all := make([]R, len(groups))
	for i, group := range groups {
		all[i] = told[group]
	}
	return all
}

func (s *session) offsetFetch(call *kafka.Call, req *kmsg.OffsetFetchRequest) {
	asked := make(map[string]kmsg.OffsetFetchRequestGroup)
	var names []string
	for _, g := range req.Groups {
		asked[g.Group] = g
		names = append(names, g.Group)
	}
	resp := kmsg.NewPtrOffsetFetchResponse()
	resp.Groups = byCoordinator(s, call, kafka.GroupKey, names, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = nil
		for _, name := range some {
			sub.Groups = append(sub.Groups, asked[name])
		}
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.OffsetFetchResponseGroup)) {
		for _, g := range resp.(*kmsg.OffsetFetchResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	})
	call.Reply(resp)
}

func (s *session) describeGroups(call *kafka.Call, req *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = byCoordinator(s, call, kafka.GroupKey, req.Groups, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.DescribeGroupsResponseGroup)) {
		for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	})
	call.Reply(resp)
}

func (s *session) describeConsumerGroups(call *kafka.Call, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = byCoordinator(s, call, kafka.GroupKey, req.Groups, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.ConsumerGroupDescribeResponseGroup)) {
		for _, g := range resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	})
	call.Reply(resp)
}

func (s *session) deleteGroups(call *kafka.Call, req *kmsg.DeleteGroupsRequest) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	resp.Groups = byCoordinator(s, call, kafka.GroupKey, req.Groups, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.DeleteGroupsResponseGroup)) {
		for _, g := range resp.(*kmsg.DeleteGroupsResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	})
	call.Reply(resp)
}

// firstFlexibleListGroups is the first version that has tagged fields.
const firstFlexibleListGroups = 3

// listGroups lists the groups of all nodes. If a part is missing, the response has an error and the other parts.
func (s *session) listGroups(call *kafka.Call, req *kmsg.ListGroupsRequest) {
	req.Version = max(req.Version, firstFlexibleListGroups) // the reply has the call's version
	tagged.WantGroupCoverage.Mark(req)
	resp := kmsg.NewPtrListGroupsResponse()
	seen := make(map[string]bool)
	var tally clientutil.Tally
	s.allNodes(call, req, func(_ int32, r kmsg.Response, err error) {
		if err != nil {
			tally.Fail(err)
			return
		}
		one := r.(*kmsg.ListGroupsResponse)
		tally.AddGroups(one)
		if tagged.HiddenGroups.In(one) {
			tagged.HiddenGroups.Mark(resp)
		}
		for _, g := range one.Groups {
			if !seen[g.Group] {
				seen[g.Group] = true
				resp.Groups = append(resp.Groups, g)
			}
		}
	})
	resp.ErrorCode = listingCode(&tally)
	call.Reply(resp)
}
