package rpc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
)

const adminRetry = 8 * time.Second // of what the cluster may be able to answer soon

// admin asks for what others have: groups of their coordinators, offsets of
// partitions' leaders.
type admin struct {
	*kadm.Client
	kgo *kgo.Client
	// searches has its own connections: responses come in order, and a search by time may wait for tiered storage.
	searches *kadm.Client
}

func newAdmin(self string, own func() net.Conn, others dial.Func) (*admin, error) {
	open := func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != self {
			return others(ctx, addr)
		}
		conn := own()
		// A suspended server has closed the pipe already. Only a failed dial makes the client look for another coordinator.
		if err := conn.SetDeadline(time.Time{}); err != nil {
			return nil, &net.OpError{Op: "dial", Err: fmt.Errorf("this node has stepped aside, so ask another: %w", syscall.ECONNREFUSED)}
		}
		return conn, nil
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(self), kgo.ClientID("http"),
		kgo.RetryTimeout(adminRetry), kgo.RequestTimeoutOverhead(5 * time.Second),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(n int) time.Duration { return min(time.Second, 50*time.Millisecond<<min(n, 5)) }),
	}
	client, err := dial.Kafka(open, append(opts, dial.FollowCoordinators())...)
	if err != nil {
		return nil, fmt.Errorf("make the Kafka client of the HTTP gateway: %w", err)
	}
	searches, err := dial.Kafka(open, opts...)
	if err != nil {
		client.Close()
		return nil, fmt.Errorf("make the Kafka client for searches by time: %w", err)
	}
	return &admin{kadm.NewClient(client), client, kadm.NewClient(searches)}, nil
}

// confirmedEnd returns a partition's end offset, unless its leader may be deposed. It can take seconds.
func (a *admin) confirmedEnd(ctx context.Context, topic string, partition int32) (end int64, ok bool) {
	// A leader asks its followers before it answers about an epoch that is not older than its own.
	epochs, err := a.searches.OffsetForLeaderEpoch(ctx, kadm.OffsetForLeaderEpochRequest{topic: {partition: math.MaxInt32}})
	if epoch, found := epochs[topic][partition]; err != nil || !found || epoch.Err != nil {
		return 0, false
	}
	ends, _ := a.searches.ListEndOffsets(ctx, topic) // other partitions may fail
	listed, found := ends.Lookup(topic, partition)
	return listed.Offset, found && listed.Err == nil
}

// settled asks a group's coordinator again while there is none: the first group has
// the coordinators' topic made, and one that was lost has a successor soon.
func settled[T any](ctx context.Context, ask func() (T, error)) (T, error) {
	deadline := time.Now().Add(adminRetry)
	for {
		v, err := ask()
		switch {
		case err == nil || ctx.Err() != nil || time.Now().After(deadline):
			return v, err
		case !errors.Is(err, kerr.CoordinatorNotAvailable) && !errors.Is(err, kerr.CoordinatorLoadInProgress) && !errors.Is(err, kerr.NotCoordinator):
			return v, err
		}
		_ = pace.Sleep(ctx, readAgain) // the loop looks at ctx
	}
}

func (a *admin) close() {
	a.kgo.Close()
	a.searches.Close()
}
