package election_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/election"
)

// endings counts the streams that etcd has ended without an error.
type endings struct {
	grpc.ClientStream
	clean *atomic.Int32
}

func (s endings) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if errors.Is(err, io.EOF) {
		s.clean.Add(1)
	}
	return err
}

func TestRenewalsShareAStream(t *testing.T) {
	t.Parallel()
	server := testetcd.Start(t)
	_, expireTokens := server.Protect(t)
	var opened, clean atomic.Int32
	cfg := testetcd.ClientConfig(server.Endpoint())
	cfg.Username, cfg.Password, cfg.DialTimeout = "root", "secret", time.Minute
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainStreamInterceptor(
		func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			if strings.HasSuffix(method, "/LeaseKeepAlive") {
				opened.Add(1)
			}
			stream, err := open(ctx, desc, cc, method, opts...)
			return endings{stream, &clean}, err
		}))
	c, err := clientv3.New(cfg)
	expect.NoError(t, err)
	t.Cleanup(func() { c.Close() })

	clock := newFrozen()
	s := session(t, c, election.SessionConfig{TTL: 10 * time.Minute, Clock: clock})
	renew := func(times int) {
		for range times {
			before := s.Deadline()
			testwait.True(t, "a renewal", func() bool {
				clock.Advance(s.TTL() / 1000)
				if clock.Now().Before(before.Add(-s.TTL() * 2 / 3)) {
					clock.Advance(s.TTL() / 10)
				}
				clock.Fire()
				return s.Deadline().After(before)
			})
		}
	}
	renew(5)
	expect.That(opened.Load()).Is(t, 1)
	expireTokens()
	renew(5)
	if opened.Load() > 2 {
		t.Errorf("%d streams were opened", opened.Load())
	}
	expect.NoError(t, s.Close(t.Context()))
	expect.That(clean.Load()).Is(t, 1)
}
