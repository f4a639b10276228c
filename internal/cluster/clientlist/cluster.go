package clientlist

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// peerTimeout is shorter than the time after which a command tries another node.
const peerTimeout = 3 * time.Second

// A Cluster lists and disconnects the clients of all nodes. It is safe for concurrent use.
type Cluster struct {
	Own *Process
	// Peers returns the other nodes, also those that are down.
	Peers func() []int32
	Net   peercall.Caller
}

var (
	clientsCall    = peercall.JSONCall[request, any](peercall.KindClients)
	listCall       = peercall.WithResponse[Listing](clientsCall)
	disconnectCall = peercall.WithResponse[Closed](clientsCall)
)

// A request to a peer has one of its fields set.
type request struct {
	List       *Query    `json:"list,omitempty"`
	Disconnect *Selector `json:"disconnect,omitempty"`
}

// Listen handles the peers' requests. It is called before the network starts.
func (c *Cluster) Listen(net peercall.Receiver) { clientsCall.Handle(net, c.handleRequest) }

// handleRequest lists or disconnects this node's clients. It returns a Listing or a Closed.
func (c *Cluster) handleRequest(_ int32, req request) (any, error) {
	switch {
	case req.List != nil:
		if err := req.List.Validate(); err != nil {
			return nil, err
		}
		return c.Own.list(*req.List), nil
	case req.Disconnect != nil:
		if err := req.Disconnect.ValidateForDisconnect(); err != nil {
			return nil, err
		}
		return c.Own.disconnect(*req.Disconnect), nil
	}
	return nil, errors.New("the message about clients asks for nothing that this node knows")
}

// List returns the clients of the nodes that respond. The query must be valid.
func (c *Cluster) List(ctx context.Context, q Query) Listing {
	parts, unasked := callPeers(ctx, c, listCall, request{List: &q})
	l := c.Own.list(q)
	l.add(parts...)
	l.Unasked = unasked
	slices.Sort(l.Nodes)
	slices.Sort(l.NodeGateways)
	slices.SortStableFunc(l.Resources, func(a, b Usage) int { return int(a.Node) - int(b.Node) })
	return l
}

// Disconnect closes connections on the nodes that respond. Its only error is that of ValidateForDisconnect.
func (c *Cluster) Disconnect(ctx context.Context, s Selector) (Closed, error) {
	if err := s.ValidateForDisconnect(); err != nil {
		return Closed{}, err
	}
	parts, unasked := callPeers(ctx, c, disconnectCall, request{Disconnect: &s})
	closed := c.Own.disconnect(s)
	for _, part := range parts {
		closed.add(part)
	}
	closed.Unasked = unasked
	slices.Sort(closed.Nodes)
	slices.Sort(closed.NodeGateways)
	return closed, nil
}

// callPeers sends a request to all peers at once. It returns the responses, and the peers that gave none.
func callPeers[Response any](ctx context.Context, c *Cluster, call peercall.Call[request, Response], req request) ([]Response, []Unasked) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	peers := c.Peers()
	responses := make([]Response, len(peers))
	errs := make([]error, len(peers))
	var calls sync.WaitGroup
	for i, node := range peers {
		calls.Go(func() { responses[i], errs[i] = call.Do(ctx, c.Net, node, req) })
	}
	calls.Wait()

	var received []Response
	failed := []Unasked{}
	for i, err := range errs {
		if err != nil {
			failed = append(failed, Unasked{Node: peers[i], Error: explain(err)})
		} else {
			received = append(received, responses[i])
		}
	}
	return received, failed
}

// explain completes a sentence that begins with a node.
func explain(err error) string {
	switch {
	case errors.Is(err, raftnet.ErrNoHandler):
		return "runs an older version, which cannot list or disconnect clients"
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("has not responded within %v", peerTimeout)
	}
	return fmt.Sprintf("could not be asked: %v", err)
}
