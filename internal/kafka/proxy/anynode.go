package proxy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/kafka"
)

// What any node can answer is asked of the home node, in order. What only reads
// is asked of another if the node is lost. What changes something may have been
// done: then the client's connection ends, as it does when a broker dies.
//
// In the answers the nodes become the one broker NodeID: as broker, controller,
// coordinator, leader and only replica. Who is missing is told as it is:
// partitions without a leader, coordinators that there are none of.

const (
	anyLimit   = 30 * time.Second // for an answer
	homeLimit  = 5 * time.Second  // for a node to be there
	anyTries   = 3
	adminSlack = 10 * time.Second
)

// adminTimeout is how long the answer to a change may take.
func adminTimeout(millis int32) time.Duration {
	return time.Duration(max(millis, 0))*time.Millisecond + adminSlack + anyLimit
}

// anyNode forwards a request to the home node. rewrite makes the client's answer
// of the node's; nil leaves it as it is.
func (s *session) anyNode(ctx context.Context, call *kafka.Call, rewrite func(kmsg.Response)) {
	s.forward(ctx, call, call.Request, -1, rewrite, 1)
}

// forward sends a request to a node, or with -1 to the home node.
func (s *session) forward(ctx context.Context, call *kafka.Call, req kmsg.Request, to int32, rewrite func(kmsg.Response), try int) {
	node := to
	if node < 0 {
		hctx, cancel := context.WithTimeout(ctx, homeLimit)
		var err error
		node, err = s.g.view.awaitHome(hctx)
		cancel()
		if err != nil {
			s.client.Abort(err)
			return
		}
	}
	api := kmsg.NameForKey(req.Key())
	lost := func(err error) {
		anyNodeWillDo := to < 0 && kafka.RouteOf(req).Repeatable
		if anyNodeWillDo && try < anyTries && s.ctx.Err() == nil {
			s.g.metrics.retried.WithLabelValues(api).Inc()
			s.later(func() { s.forward(s.ctx, call, req, to, rewrite, try+1) })
			return
		}
		s.client.Abort(fmt.Errorf("%s at node %d: %w", api, node, err))
	}
	if !s.takes(node, req) {
		return
	}
	l, err := s.link(node, classOther)
	if err != nil {
		lost(err)
		return
	}
	f := newFlight(req, call.ClientID())
	f.deadline = time.Now().Add(limitOf(req))
	f.done = func(body []byte, release func(), _ bool, err error) {
		if err != nil {
			lost(err)
			return
		}
		if rewrite == nil {
			call.ReplyBody(body)
			release()
			return
		}
		resp, err := decode(req, body)
		release()
		if err != nil {
			s.client.Abort(err)
			return
		}
		rewrite(resp)
		call.Reply(resp)
	}
	s.g.metrics.forwarded.WithLabelValues(api).Inc()
	if err := l.send(f); err != nil {
		lost(err)
	}
}

// later does f in the background, unless the session is closed.
func (s *session) later(f func()) {
	s.background(func() {
		_ = pace.Sleep(s.ctx, retryPause) // the loop looks at ctx
		f()
	})
}

// limitOf is how long a node's answer may take.
func limitOf(req kmsg.Request) time.Duration {
	if t, ok := req.(interface{ Timeout() int32 }); ok {
		return adminTimeout(t.Timeout())
	}
	return anyLimit
}

// errDown stands for the response of a node that the gateway does not reach, or has lost while it waited.
var errDown = errors.New("the node is down")

// allNodes asks all nodes, and hands each answer over. A node that is down counts while the cluster lists it.
func (s *session) allNodes(call *kafka.Call, req kmsg.Request, each func(node int32, resp kmsg.Response, err error)) {
	hctx, cancel := context.WithTimeout(s.ctx, homeLimit)
	_, err := s.g.view.awaitHome(hctx)
	s.g.view.awaitListed(hctx)
	cancel()
	nodes := s.g.view.upOrListed()
	if err != nil || len(nodes) == 0 {
		each(-1, nil, errNoNode)
		return
	}
	type answer struct {
		node int32
		resp kmsg.Response
		err  error
	}
	ch := make(chan answer, len(nodes))
	for _, node := range nodes {
		if _, there := s.g.view.address(node); !there {
			ch <- answer{node: node, err: errDown}
			continue
		}
		s.go_(func() {
			resp, err := s.ask(node, req, call.ClientID(), anyLimit)
			ch <- answer{node, resp, err}
		})
	}
	answers := make([]answer, 0, len(nodes))
	for range nodes {
		answers = append(answers, <-ch)
	}
	slices.SortFunc(answers, func(a, b answer) int { return int(a.node - b.node) })
	for _, a := range answers {
		if _, there := s.g.view.address(a.node); a.err != nil && !there {
			a.err = errDown
		}
		each(a.node, a.resp, a.err)
	}
}

// listingCode is the error code of a listing that the nodes' responses make up.
func listingCode(tally *clientutil.Tally) int16 {
	err := tally.Err()
	if err == nil {
		return 0
	}
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}
