package kafka

import (
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// groupClient describes the sender of a request to a group's coordinator.
func (x *exchange) groupClient() backend.GroupClient {
	if x.api.confirm == notForGroups {
		panic("BUG: " + x.api.name + " reaches a coordinator, but is declared as notForGroups")
	}
	host, _, err := net.SplitHostPort(x.conn.remote)
	if err != nil {
		host = x.conn.remote
	}
	if x.caller.Host.IsValid() { // behind a gateway it is the client's
		host = x.caller.Host.String()
	}
	return backend.GroupClient{
		ID:      x.clientID,
		Host:    "/" + host,
		Creator: x.creator(),
		Confirm: x.api.confirm == confirmLeader,
	}
}

// coordinate replies to a request about one consumer group with its coordinator's response.
func (s *controlServer) coordinate(x *exchange, name string, req kmsg.Request) {
	kept := withoutPayload(req)
	s.coordinateWith(x, name, req, func(resp kmsg.Response, err error) {
		if err != nil {
			resp = x.refusal(kept, err)
		}
		x.reply(resp)
	})
}

// withoutPayload returns what a refusal needs of a request. JoinGroup and SyncGroup can outlive their
// connection, and with it their share of the request memory.
func withoutPayload(req kmsg.Request) kmsg.Request {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		return &kmsg.JoinGroupRequest{Version: req.Version, MemberID: req.MemberID}
	case *kmsg.SyncGroupRequest:
		return &kmsg.SyncGroupRequest{Version: req.Version}
	}
	return req
}

// refusal returns the response to a request that fails as a whole.
func (x *exchange) refusal(req kmsg.Request, err error) kmsg.Response {
	return x.api.refusal.build(req, &kerr.Error{Code: codeOf(err)})
}

// coordinateWith authorizes a request for a group, hands it to the coordinator, and counts its errors.
func (s *controlServer) coordinateWith(x *exchange, group string, req kmsg.Request, done func(kmsg.Response, error)) {
	if err := x.group(group); err != nil {
		done(nil, err)
		return
	}
	s.toCoordinator(x, group, req, done)
}

// toCoordinator is coordinateWith for a request that is already authorized.
func (s *controlServer) toCoordinator(x *exchange, group string, req kmsg.Request, done func(kmsg.Response, error)) {
	s.backend.Coordinate(group, x.groupClient(), req, func(resp kmsg.Response, err error) {
		if err != nil {
			s.partitionFailed(x, group, err)
		}
		done(resp, err)
	})
}

// gather collects what the coordinators of several groups say; all is called once,
// when each of n has been settled.
type gather[T any] struct {
	mu   sync.Mutex
	got  []T
	left int
	all  func([]T)
}

func newGather[T any](n int, all func([]T)) *gather[T] {
	g := &gather[T]{got: make([]T, n), left: n, all: all}
	if n == 0 {
		all(g.got)
	}
	return g
}

func (g *gather[T]) settle(i int, v T) {
	g.mu.Lock()
	g.got[i] = v
	g.left--
	last := g.left == 0
	g.mu.Unlock()
	if last {
		g.all(g.got)
	}
}

// partitionExists says whether a topic has a partition.
func partitionExists(t *backend.TopicInfo, index int32) bool {
	return index >= 0 && int(index) < len(t.Partitions)
}

// groupTopic finds and authorizes a topic that a request of a group names, by id where that is
// how the version names it.
func (s *controlServer) groupTopic(x *exchange, byID bool, name string, id [16]byte) (backend.TopicInfo, error) {
	if byID {
		if info, ok := s.backend.TopicByID(id); ok {
			return info, x.topic(info.Name)
		}
		return backend.TopicInfo{}, kerr.UnknownTopicID
	}
	if err := x.topic(name); err != nil {
		return backend.TopicInfo{Name: name}, err
	}
	if info, ok := s.backend.Topic(name); ok {
		return info, nil
	}
	return backend.TopicInfo{Name: name}, kerr.UnknownTopicOrPartition
}
