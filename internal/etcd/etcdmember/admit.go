package etcdmember

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// interceptors apply TLS.Admit to each request and each message of a stream, so that a revocation
// also reaches open connections and watches.
func (t *TLS) interceptors() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if err := t.admitClient(ctx); err != nil {
				return nil, err
			}
			return next(ctx, req)
		}),
		grpc.ChainStreamInterceptor(func(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			ctx, cancel := context.WithCancel(stream.Context())
			defer cancel()
			err := next(server, &guardedStream{stream, t, ctx, cancel})
			if refused := t.admitClient(ctx); refused != nil {
				return refused
			}
			return err
		}),
	}
}

func (t *TLS) admitClient(ctx context.Context) error {
	var info credentials.TLSInfo
	if from, ok := peer.FromContext(ctx); ok {
		info, _ = from.AuthInfo.(credentials.TLSInfo)
	}
	if len(info.State.PeerCertificates) == 0 { // only with TLS.Plaintext
		return nil
	}
	if err := t.Admit(info.State.PeerCertificates[0]); err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

// guardedStream cancels its context at a refusal. After a failed send alone, etcd would leave a
// watch open and silent.
type guardedStream struct {
	grpc.ServerStream
	tls    *TLS
	ctx    context.Context
	cancel context.CancelFunc
}

func (s *guardedStream) Context() context.Context { return s.ctx }

func (s *guardedStream) SendMsg(m any) error {
	if err := s.tls.admitClient(s.ctx); err != nil {
		s.cancel()
		return err
	}
	return s.ServerStream.SendMsg(m)
}

func (s *guardedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.tls.admitClient(s.ctx)
}

// admitMembers keeps the node from reading metadata from a member that TLS.Admit refuses.
func (t *TLS) admitMembers(open dial.Func) dial.Func {
	if t.Admit == nil {
		return open
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		nc, err := open(ctx, addr)
		if err != nil {
			return nil, err
		}
		if member, _ := tlsnet.PeerOf(nc); member.Certificate != nil { // open has completed the handshake
			if err := t.Admit(member.Certificate); err != nil {
				nc.Close()
				return nil, err
			}
		}
		return nc, nil
	}
}
