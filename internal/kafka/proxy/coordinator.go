package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/kafka"
)

// Requests of groups go to the node that coordinates the group, in the order in
// which the client sent them, and are never sent twice: a client that is told
// NOT_COORDINATOR or COORDINATOR_NOT_AVAILABLE asks who coordinates, and knows itself
// what to say next. Only an OffsetFetch is sent again, as clients do not do that. The
// node is looked for again when it has refused, since the client's question may go to
// another gateway. A producer's requests go the same way: a repeated EndTxn could
// end the next transaction. A request with many names is split by coordinator (groups.go).

const (
	coordinatorLimit = 3 * time.Second // for finding a coordinator
	groupLimit       = 30 * time.Second
)

// A coordinatorCall is a request about one group or transactional id, on its way to the coordinator.
type coordinatorCall struct {
	*kafka.Call
	s          *session
	route      kafka.Route
	retryUntil time.Time // for an OffsetFetch
}

// toCoordinator forwards a request about one group or transactional id.
func (s *session) toCoordinator(ctx context.Context, call *kafka.Call, route kafka.Route) {
	c := &coordinatorCall{Call: call, s: s, route: route, retryUntil: time.Now().Add(splitLimit)}
	c.start(ctx)
}

// start finds the coordinator, and sends it the request.
func (c *coordinatorCall) start(ctx context.Context) {
	node, err := c.s.coordinator(ctx, c.route.Key)
	if err != nil {
		c.fail(err)
		return
	}
	if !c.s.takes(node, c.Request) {
		return
	}
	if err := c.send(node); err != nil {
		c.s.g.view.forgetCoordinator(c.route.Key, node)
		c.fail(err)
	}
}

func (c *coordinatorCall) send(node int32) error {
	class := classGroup
	if c.route.Transactional {
		class = classTransaction
	}
	l, err := c.s.link(node, class)
	if err != nil {
		return err
	}
	f := newFlight(c.Request, c.ClientID())
	f.deadline = time.Now().Add(cmp.Or(c.route.Timeout, groupLimit))
	f.done = func(body []byte, release func(), _ bool, err error) {
		if err != nil {
			c.s.g.view.forgetCoordinator(c.route.Key, node)
			c.fail(err)
			return
		}
		defer release()
		c.receive(node, body)
	}
	c.s.g.metrics.forwarded.WithLabelValues(kmsg.NameForKey(c.Request.Key())).Inc()
	return l.send(f)
}

// receive passes a node's response on, and notes if the node is no longer the coordinator.
func (c *coordinatorCall) receive(node int32, body []byte) {
	code := kafka.CoordinatorCode(c.Request, body)
	if kafka.MovedCoordinator(code) {
		c.s.g.view.forgetCoordinator(c.route.Key, node)
		if c.retryOffsetFetch(kerr.ErrorForCode(code)) {
			return
		}
	}
	c.ReplyBody(body)
}

// fail ends a call that got no response from a coordinator.
func (c *coordinatorCall) fail(err error) {
	if !c.retryOffsetFetch(err) {
		c.Reply(kafka.Refuse(c.Request, coordinatorError(err)))
	}
}

// retryOffsetFetch sends an OffsetFetch again whose coordinator was lost or has moved, and reports whether it has
// taken care of the call. When the time is over, the connection ends as with a broker that dies. Given the error
// instead, librdkafka would never read the partitions, and Java's consumer before 3.9 would give up.
func (c *coordinatorCall) retryOffsetFetch(err error) bool {
	_, isOffsetFetch := c.Request.(*kmsg.OffsetFetchRequest)
	if !isOffsetFetch || !kafka.MovedCoordinator(coordinatorError(err).Code) {
		return false
	}
	if time.Now().After(c.retryUntil) {
		c.s.client.Abort(fmt.Errorf("OffsetFetch: %w", err))
		return true
	}
	c.s.g.metrics.retried.WithLabelValues("OffsetFetch").Inc()
	c.s.later(func() { c.start(c.s.ctx) })
	return true
}

// coordinatorError returns the Kafka error that a client gets when its coordinator could not be reached.
func coordinatorError(err error) *kerr.Error {
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return known
	}
	return kerr.CoordinatorNotAvailable
}

// coordinator returns the node that coordinates a group.
func (s *session) coordinator(ctx context.Context, group kafka.CoordinatorKey) (int32, error) {
	if node, known := s.g.view.coordinator(group); known {
		return node, nil
	}
	ctx, cancel := context.WithTimeout(ctx, coordinatorLimit)
	defer cancel()
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version = 4
	req.CoordinatorType = group.Type
	req.CoordinatorKeys = []string{group.Name}
	for {
		node, err := s.findCoordinator(ctx, req)
		if err == nil || !errors.Is(err, kerr.CoordinatorNotAvailable) {
			return node, err
		}
		_ = pace.Sleep(ctx, retryPause)
		if ctx.Err() != nil {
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
		s.g.view.setCoordinator(kafka.CoordinatorKey{Type: req.CoordinatorType, Name: c.Key}, c.NodeID)
		return c.NodeID, nil
	}
	return -1, kerr.CoordinatorNotAvailable
}
