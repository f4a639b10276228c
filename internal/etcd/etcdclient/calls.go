package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// errMoved has the code at which etcd's client resumes a watch and repeats a renewal.
var errMoved = status.Error(codes.Unavailable, "the etcd member was set aside")

// call is what the picker and an interceptor share about a request or a stream.
type call struct {
	move       context.CancelCauseFunc // nil if it must not be repeated
	unresolved error                   // set by the picker while the call waits for DNS
}

type callKey struct{}

func (m *member) moveCalls() {
	for _, c := range m.calls {
		c.move(errMoved)
	}
}

// repeatable reports whether a request does no harm if two members execute it.
func repeatable(req any) bool {
	switch r := req.(type) {
	case *pb.RangeRequest, *pb.MemberListRequest, *pb.AuthenticateRequest, *pb.LeaseTimeToLiveRequest, *pb.StatusRequest:
		return true
	case *pb.LeaseGrantRequest:
		return r.ID == 0 // a surplus lease expires
	case *pb.TxnRequest:
		writes := func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil }
		return !slices.ContainsFunc(r.Success, writes) && !slices.ContainsFunc(r.Failure, writes)
	}
	return false
}

// moveReads repeats a request whose member was set aside, if that is safe.
func moveReads(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	for {
		c := new(call)
		attempt, cancel := context.WithCancelCause(context.WithValue(ctx, callKey{}, c))
		if repeatable(req) {
			c.move = cancel
		}
		err := invoke(attempt, method, req, reply, cc, opts...)
		cancel(nil)
		switch {
		case err != nil && c.unresolved != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
			return fmt.Errorf("%w: %w", ctx.Err(), c.unresolved) // etcd's client would drop the text of a gRPC status
		case !moved(attempt, err) || ctx.Err() != nil:
			return err
		}
	}
}

func moved(ctx context.Context, err error) bool {
	return err != nil && errors.Is(context.Cause(ctx), errMoved)
}

// moveStreams ends a watch or a renewal with errMoved when its member is set aside.
func moveStreams(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	c := new(call)
	ctx = context.WithValue(ctx, callKey{}, c)
	if !desc.ClientStreams { // a snapshot cannot resume
		return open(ctx, desc, cc, method, opts...)
	}
	ctx, c.move = context.WithCancelCause(ctx)
	s := &movableStream{ctx: ctx, release: c.move}
	var err error
	if s.ClientStream, err = open(ctx, desc, cc, method, opts...); err != nil {
		s.release(nil)
		return nil, s.explain(err)
	}
	return s, nil
}

type movableStream struct {
	grpc.ClientStream
	ctx     context.Context
	release context.CancelCauseFunc
}

func (s *movableStream) SendMsg(m any) error { return s.explain(s.ClientStream.SendMsg(m)) }

func (s *movableStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if err != nil {
		s.release(nil)
	}
	return s.explain(err)
}

func (s *movableStream) explain(err error) error {
	if moved(s.ctx, err) {
		return errMoved
	}
	return err
}
