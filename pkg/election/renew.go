package election

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// Renewals reuse their streams. etcd's client logs in for each new stream, which costs etcd a password
// hash and a raft write, and etcd before 3.7 counts a cancelled stream as a failed request.
const (
	// renewalCopies is how often one renewal is sent at most. The last copy always opens a new stream.
	renewalCopies = 3
	// hangUpTimeout is how long etcd gets to end a stream before it is cancelled.
	hangUpTimeout = 200 * time.Millisecond
)

// A leaseStream carries one renewal at a time, so a response never counts for a later one.
type leaseStream struct {
	pb.Lease_LeaseKeepAliveClient // nil until the first renewal

	ctx    context.Context
	cancel context.CancelFunc
}

// renewOnce tries one renewal for a quarter of the TTL. After an error, or while there is no response, it sends
// further copies on other streams: a member may hang, or have forwarded its copy to a leader that does.
func (s *Session) renewOnce() (time.Duration, error) {
	type result struct {
		ttl time.Duration
		err error
	}
	results := make(chan result, renewalCopies)
	send := func() {
		s.start(func() {
			ttl, err := s.keepAlive()
			results <- result{ttl, err}
		})
	}
	late := time.NewTicker(s.ttl / 4 / renewalCopies) // real time: this bounds a network call, not a lease
	defer late.Stop()
	for turn, sent, failed := 0, 0, 0; turn < renewalCopies; {
		if sent < renewalCopies {
			send()
			sent++
		}
		select {
		case <-s.ctx.Done():
			return 0, s.ctx.Err()
		case <-late.C:
			turn++
		case r := <-results:
			if failed++; r.err == nil || errors.Is(r.err, rpctypes.ErrLeaseNotFound) || failed == renewalCopies {
				return r.ttl, r.err
			}
		}
	}
	return 0, context.DeadlineExceeded
}

// keepAlive sends one renewal. It waits for a whole TTL, so that a slow etcd does not get more logins too.
func (s *Session) keepAlive() (time.Duration, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.ttl)
	defer cancel()
	if !hasOwnLeases(s.client) {
		resp, err := s.client.KeepAliveOnce(ctx, s.lease)
		if err != nil {
			return 0, err
		}
		return time.Duration(resp.TTL) * time.Second, nil
	}
	var st *leaseStream
	select {
	case st = <-s.idle:
	default:
		st = new(leaseStream)
		st.ctx, st.cancel = context.WithCancel(context.Background())
	}
	keep := context.AfterFunc(ctx, st.cancel)
	resp, err := st.exchange(s.client, s.lease)
	if keep(); err != nil {
		st.cancel()
		return 0, clientv3.ContextError(ctx, err)
	}
	select {
	case s.idle <- st:
	default:
		if !s.start(st.hangUp) {
			st.cancel()
		}
	}
	if resp.TTL <= 0 {
		return 0, rpctypes.ErrLeaseNotFound
	}
	return time.Duration(resp.TTL) * time.Second, nil
}

// hasOwnLeases is false for a client without a connection, and for one whose Lease the caller has replaced.
func hasOwnLeases(c *clientv3.Client) bool {
	return c.ActiveConnection() != nil && fmt.Sprintf("%T", c.Lease) == "*clientv3.lessor"
}

func (st *leaseStream) exchange(c *clientv3.Client, lease clientv3.LeaseID) (_ *pb.LeaseKeepAliveResponse, err error) {
	if st.Lease_LeaseKeepAliveClient == nil {
		if st.Lease_LeaseKeepAliveClient, err = pb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(st.ctx, grpc.WaitForReady(true)); err != nil {
			return nil, err
		}
	}
	_ = st.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)}) // Recv returns the cause of a failure
	return st.Recv()
}

// hangUp ends the unused streams.
func (s *Session) hangUp() {
	for {
		select {
		case st := <-s.idle:
			st.hangUp()
		default:
			return
		}
	}
}

// hangUp ends an unused stream in the way that etcd counts as a success.
func (st *leaseStream) hangUp() {
	defer st.cancel()
	defer time.AfterFunc(hangUpTimeout, st.cancel).Stop()
	if st.CloseSend() == nil {
		_, _ = st.Recv() // it returns when the stream has ended
	}
}
