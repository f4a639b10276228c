package clientlist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/raftnet"
)

// peerTimeout is shorter than the time after which a command tries another node.
const peerTimeout = 3 * time.Second

// A Cluster lists and disconnects the clients of all nodes. It is safe for concurrent use.
type Cluster struct {
	Own *Process
	// Peers returns the other nodes, also those that are down.
	Peers func() []int32
	// Call returns what a peer's Handle makes of a message.
	Call func(ctx context.Context, node int32, message []byte) ([]byte, error)
}

// A message to a peer has one of its fields.
type message struct {
	List       *Query    `json:"list,omitempty"`
	Disconnect *Selector `json:"disconnect,omitempty"`
}

// Handle responds to a peer's message.
func (c *Cluster) Handle(_ int32, payload []byte) ([]byte, error) {
	var m message
	if err := json.Unmarshal(payload, &m); err != nil {
		return nil, err
	}
	switch {
	case m.List != nil:
		if err := m.List.Validate(); err != nil {
			return nil, err
		}
		return json.Marshal(c.Own.list(*m.List))
	case m.Disconnect != nil:
		if err := m.Disconnect.ValidateForDisconnect(); err != nil {
			return nil, err
		}
		return json.Marshal(c.Own.disconnect(*m.Disconnect))
	}
	return nil, errors.New("the message about clients asks for nothing that this node knows")
}

// List returns the clients of the nodes that respond. The query must be valid.
func (c *Cluster) List(ctx context.Context, q Query) Listing {
	parts, unasked := askPeers[Listing](ctx, c, message{List: &q})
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
	parts, unasked := askPeers[Closed](ctx, c, message{Disconnect: &s})
	closed := c.Own.disconnect(s)
	for _, part := range parts {
		closed.add(part)
	}
	closed.Unasked = unasked
	slices.Sort(closed.Nodes)
	slices.Sort(closed.NodeGateways)
	return closed, nil
}

func askPeers[T any](ctx context.Context, c *Cluster, m message) (parts []T, unasked []Unasked) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	peers := c.Peers()
	replies := make([]T, len(peers))
	errs := make([]error, len(peers))
	var calls sync.WaitGroup
	for i, node := range peers {
		calls.Go(func() { errs[i] = c.ask(ctx, node, m, &replies[i]) })
	}
	calls.Wait()
	unasked = []Unasked{}
	for i, err := range errs {
		if err != nil {
			unasked = append(unasked, Unasked{Node: peers[i], Error: explain(err)})
		} else {
			parts = append(parts, replies[i])
		}
	}
	return parts, unasked
}

func (c *Cluster) ask(ctx context.Context, node int32, m message, into any) error {
	payload, err := json.Marshal(m)
	if err != nil {
		return err
	}
	reply, err := c.Call(ctx, node, payload)
	if err != nil {
		return err
	}
	return json.Unmarshal(reply, into)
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
