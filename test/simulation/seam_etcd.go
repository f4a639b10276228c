//go:build simulation

package simulation

import (
	"context"
	"path"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

const etcdSeam = "etcd-call"

func etcdFaults() []fault {
	server := grpc.NewServer()
	defer server.Stop()
	pb.RegisterKVServer(server, new(pb.UnimplementedKVServer))
	pb.RegisterWatchServer(server, new(pb.UnimplementedWatchServer))
	pb.RegisterLeaseServer(server, new(pb.UnimplementedLeaseServer))
	pb.RegisterClusterServer(server, new(pb.UnimplementedClusterServer))
	pb.RegisterAuthServer(server, new(pb.UnimplementedAuthServer))
	pb.RegisterMaintenanceServer(server, new(pb.UnimplementedMaintenanceServer))
	names := []string{anyOperation}
	for _, service := range server.GetServiceInfo() {
		for _, method := range service.Methods {
			names = append(names, method.Name)
		}
	}
	slices.Sort(names)
	return alsoFromStart(combine(etcdSeam, []string{""}, names, hang,
		effect{"refused", status.Error(codes.Unavailable, "connection refused")}, effect{"denied", rpctypes.ErrGRPCPermissionDenied}))
}

// etcdSeam makes an etcd server pass each call of a node, and each message of its streams.
func (c *cluster) etcdSeam() []grpc.ServerOption {
	pass := func(ctx context.Context, method string) error {
		if caller, ok := peer.FromContext(ctx); ok {
			if m := c.memberAt(caller.Addr); m != nil {
				return m.pass(ctx, operation{etcdSeam, "", path.Base(method)})
			}
		}
		return nil
	}
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			if err := pass(ctx, info.FullMethod); err != nil {
				return nil, err
			}
			return handle(ctx, req)
		}),
		grpc.ChainStreamInterceptor(func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			s := &etcdStream{ServerStream: stream, pass: func(ctx context.Context) error { return pass(ctx, info.FullMethod) }}
			s.ctx, s.fail = context.WithCancelCause(stream.Context())
			defer s.fail(nil)
			err := handle(server, s)
			if stream.Context().Err() == nil && s.ctx.Err() != nil {
				return context.Cause(s.ctx)
			}
			return err
		}),
	}
}

// etcdStream ends with the first error of a fault.
type etcdStream struct {
	grpc.ServerStream
	ctx  context.Context
	fail context.CancelCauseFunc
	pass func(context.Context) error
}

func (s *etcdStream) Context() context.Context { return s.ctx }

func (s *etcdStream) check() error {
	err := s.pass(s.ctx)
	if err != nil {
		s.fail(err)
	}
	return err
}

func (s *etcdStream) SendMsg(m any) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

func (s *etcdStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.check()
}
