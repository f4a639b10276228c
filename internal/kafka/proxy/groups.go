package proxy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/kafka"
)

// Requests of groups go to the node that coordinates the group, in the order in
// which the client sent them, and are never sent twice: a client that is told
// NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE asks who coordinates, and knows itself
// what to say next. Only an OffsetFetch is sent again, as clients do not do that. The
// node is looked for again when it has refused, since the client's question may go to
// another gateway. Names of many groups in one request are split by coordinator.

const (
	coordinatorLimit = 3 * time.Second // for finding a coordinator
	groupLimit       = 30 * time.Second
	joinLimit        = time.Minute      // beyond what the member may take
	syncLimit        = 10 * time.Minute // a SyncGroup waits for the group's leader
)

// grouped forwards a request about one group or transactional id.
func (s *session) grouped(ctx context.Context, call *kafka.Call) {
	s.askCoordinator(ctx, call, time.Now().Add(splitLimit))
}

// askCoordinator is grouped for a request that may be sent again until a time.
func (s *session) askCoordinator(ctx context.Context, call *kafka.Call, until time.Time) {
	group, class, limit := routeOf(call.Request)
	refuse := func(err error) {
		if !s.fetchElsewhere(call, until, err) {
			call.Reply(coordinatorRefusal(call.Request, coordinatorError(err)))
		}
	}
	node, err := s.coordinator(ctx, group)
	if err != nil {
		refuse(err)
		return
	}
	api := kmsg.NameForKey(call.Request.Key())
	if !s.takes(node, call.Request) {
		return
	}
	l, err := s.link(node, class)
	if err == nil {
		f := newFlight(call.Request, call.ClientID())
		f.deadline = time.Now().Add(limit)
		f.done = func(body []byte, release func(), _ bool, err error) {
			if err != nil {
				s.g.view.forgetCoordinator(group, node)
				refuse(err)
				return
			}
			defer release()
			if code := groupCode(call.Request, body); movedGroup(code) {
				s.g.view.forgetCoordinator(group, node)
				if s.fetchElsewhere(call, until, kerr.ErrorForCode(code)) {
					return
				}
			}
			call.ReplyBody(body)
		}
		s.g.metrics.forwarded.WithLabelValues(api).Inc()
		err = l.send(f)
	}
	if err != nil {
		s.g.view.forgetCoordinator(group, node)
		refuse(err)
	}
}

// fetchElsewhere has an OffsetFetch sent again whose coordinator was lost, or is another
// one; when its time is over the connection ends, as with a broker that dies. Where
// clients are told, librdkafka never reads the partitions, and Java's consumer gives up
// (COORDINATOR_NOT_AVAILABLE, before 3.9). It returns false for what is to be answered.
func (s *session) fetchElsewhere(call *kafka.Call, until time.Time, err error) bool {
	if _, reads := call.Request.(*kmsg.OffsetFetchRequest); !reads || !movedGroup(coordinatorError(err).Code) {
		return false
	}
	if time.Now().After(until) {
		s.client.Abort(fmt.Errorf("OffsetFetch: %w", err))
		return true
	}
	s.g.metrics.retried.WithLabelValues("OffsetFetch").Inc()
	s.later(func() { s.askCoordinator(s.ctx, call, until) })
	return true
}

// coordinator returns the node that coordinates a group.
func (s *session) coordinator(ctx context.Context, group coordinated) (int32, error) {
	if node, known := s.g.view.coordinator(group); known {
		return node, nil
	}
	ctx, cancel := context.WithTimeout(ctx, coordinatorLimit)
	defer cancel()
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version, req.CoordinatorType, req.CoordinatorKeys = 4, group.kind, []string{group.name}
	for {
		node, err := s.findCoordinator(ctx, req)
		if err == nil || !errors.Is(err, kerr.CoordinatorNotAvailable) {
			return node, err
		}
		if _ = pace.Sleep(ctx, retryPause); ctx.Err() != nil {
			return -1, err
		}
	}
}

func (s *session) findCoordinator(ctx context.Context, req *kmsg.FindCoordinatorRequest) (int32, error) {
	l, err := s.g.view.controlLink()
	if err != nil {
		return -1, kerr.CoordinatorNotAvailable
	}
	resp, err := s.g.ask(ctx, l, req, gatewayClient)
	if err != nil {
		return -1, kerr.CoordinatorNotAvailable
	}
	for _, c := range resp.(*kmsg.FindCoordinatorResponse).Coordinators {
		if c.Key != req.CoordinatorKeys[0] {
			continue
		}
		if c.ErrorCode != 0 {
			return -1, kerr.ErrorForCode(c.ErrorCode)
		}
		if _, there := s.g.view.address(c.NodeID); !there {
			return -1, kerr.CoordinatorNotAvailable
		}
		s.g.view.setCoordinator(coordinated{req.CoordinatorType, c.Key}, c.NodeID)
		return c.NodeID, nil
	}
	return -1, kerr.CoordinatorNotAvailable
}

// byCoordinator splits a request about several consumer groups or transactional ids by coordinator,
// and returns a result for each. request builds one coordinator's part, and results unpacks a
// response to it. refusal builds that response where a coordinator could not be asked.
func byCoordinator[R any](s *session, call *kafka.Call, kind int8, groups []string, request func(some []string) kmsg.Request,
	results func(resp kmsg.Response, each func(group string, code int16, r R)), refusal func(kmsg.Request, *kerr.Error) kmsg.Response,
) []R {
	told := make(map[string]R)
	refuse := func(some []string, err *kerr.Error) {
		results(refusal(request(some), err), func(group string, _ int16, r R) { told[group] = r })
	}
	nodes := make(map[int32][]string)
	for _, group := range groups {
		if node, err := s.coordinator(s.ctx, coordinated{kind, group}); err != nil {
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
				s.g.view.forgetCoordinator(coordinated{kind, group}, a.node)
			}
			continue
		}
		refuse(nodes[a.node], kerr.UnknownServerError) // if the node leaves it out
		results(a.resp, func(group string, code int16, r R) {
			if movedGroup(code) {
				s.g.view.forgetCoordinator(coordinated{kind, group}, a.node)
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
	resp.Groups = byCoordinator(s, call, ofGroup, names, func(some []string) kmsg.Request {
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
	}, group.Refuse)
	call.Reply(resp)
}

func (s *session) describeGroups(call *kafka.Call, req *kmsg.DescribeGroupsRequest) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = byCoordinator(s, call, ofGroup, req.Groups, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.DescribeGroupsResponseGroup)) {
		for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	}, group.Refuse)
	call.Reply(resp)
}

func (s *session) describeConsumerGroups(call *kafka.Call, req *kmsg.ConsumerGroupDescribeRequest) {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = byCoordinator(s, call, ofGroup, req.Groups, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.ConsumerGroupDescribeResponseGroup)) {
		for _, g := range resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	}, group.Refuse)
	call.Reply(resp)
}

func (s *session) deleteGroups(call *kafka.Call, req *kmsg.DeleteGroupsRequest) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	resp.Groups = byCoordinator(s, call, ofGroup, req.Groups, func(some []string) kmsg.Request {
		sub := *req
		sub.Groups = some
		return &sub
	}, func(resp kmsg.Response, each func(string, int16, kmsg.DeleteGroupsResponseGroup)) {
		for _, g := range resp.(*kmsg.DeleteGroupsResponse).Groups {
			each(g.Group, g.ErrorCode, g)
		}
	}, group.Refuse)
	call.Reply(resp)
}

// firstFlexibleListGroups is the first version that has tagged fields.
const firstFlexibleListGroups = 3

// listGroups lists the groups of all nodes. If a part is missing, the response has an error and the other parts.
func (s *session) listGroups(call *kafka.Call, req *kmsg.ListGroupsRequest) {
	req.Version = max(req.Version, firstFlexibleListGroups) // the reply has the call's version
	clientutil.AskForCoverage(&req.UnknownTags)
	resp := kmsg.NewPtrListGroupsResponse()
	seen := make(map[string]bool)
	var tally clientutil.Tally
	s.allNodes(call, req, func(_ int32, r kmsg.Response, err error) {
		if err != nil {
			tally.Fail(err)
			return
		}
		one := r.(*kmsg.ListGroupsResponse)
		tally.Add(one.ErrorCode, &one.UnknownTags)
		clientutil.PassHidden(&one.UnknownTags, &resp.UnknownTags)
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
