package dial

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FollowCoordinators is an option for one call of Kafka. The client then looks up a broker's groups again after a failed connection.
// franz-go does not do that for the requests that it splits by coordinator, such as DescribeGroups and
// OffsetFetch. It has no method for it either, but does it when a request to that broker cannot dial.
func FollowCoordinators() kgo.Opt { return kgo.WithHooks(new(coordinatorEvictor)) }

type coordinatorEvictor struct {
	client  *kgo.Client
	pending sync.Map // of node ids
}

// evictionKey marks the context of a request whose dial must fail.
type evictionKey struct{}

// failEvictions refuses marked dials without using the network, with an error that franz-go does not retry.
func failEvictions(open Func) Func {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if ctx.Value(evictionKey{}) != nil {
			return nil, &net.OpError{Op: "dial", Err: syscall.EPERM}
		}
		return open(ctx, addr)
	}
}

// OnNewClient implements kgo.HookNewClient.
func (e *coordinatorEvictor) OnNewClient(client *kgo.Client) { e.client = client }

// OnBrokerConnect implements kgo.HookBrokerConnect. It runs in the broker's queue of requests, so it cannot
// wait for its own. Closing the client ends that one too.
func (e *coordinatorEvictor) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || broker.NodeID < 0 { // a seed is never a coordinator
		return
	}
	if _, pending := e.pending.LoadOrStore(broker.NodeID, nil); pending {
		return
	}
	go func() {
		defer e.pending.Delete(broker.NodeID)
		ctx := context.WithValue(e.client.Context(), evictionKey{}, true)
		_, _ = e.client.Broker(int(broker.NodeID)).RetriableRequest(ctx, kmsg.NewPtrApiVersionsRequest()) // it is meant to fail
	}()
}
