package peers

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet"
)

// maxAsked partitions are asked for in one message.
const maxAsked = 2000

// Query asks the peers who leads what this node thinks to lead.
func (l *Leaders) Query(ctx context.Context, net Transport) {
	l.mu.Lock()
	asked := slices.Collect(maps.Keys(l.ledLocked()))
	l.mu.Unlock()
	var wg sync.WaitGroup
	for part := range slices.Chunk(asked, maxAsked) {
		msg, err := cluster.Encode(query{part})
		if err != nil {
			panic(fmt.Sprintf("BUG: encode partitions: %v", err)) // plain numbers and strings
		}
		for _, peer := range l.peers() {
			wg.Go(func() {
				if reply, err := net.Call(ctx, peer, raftnet.Control, kindWhoLeads, msg); err == nil {
					_, _ = l.Receive(peer, reply) // nonsense is asked for again
				}
			})
		}
	}
	wg.Wait()
}

// handleQuery says which of the partitions this node leads.
func (l *Leaders) handleQuery(from int32, msg []byte) ([]byte, error) {
	var m query
	if err := json.Unmarshal(msg, &m); err != nil {
		return nil, fmt.Errorf("partitions that node %d asks for: %w", from, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	led := l.ledLocked()
	var records []leaderRecord
	for _, a := range m.Partitions[:min(len(m.Partitions), maxAsked)] {
		if k, ok := led[a]; ok {
			records = append(records, k.record(a))
		}
	}
	return l.encode(records), nil
}

// Listen handles the messages about leaders. It is called before the network starts.
func (l *Leaders) Listen(net Transport) {
	net.Handle(kindLeaders, l.Receive)
	net.Handle(kindLeaderDigest, l.handleDigest)
	net.Handle(kindResendLeaders, l.handleResend)
	net.Handle(kindWhoLeads, l.handleQuery)
}

// query asks a peer which of some partitions it leads: one whose disk
// hangs is not told any more.
type query struct {
	Partitions []subject `json:"partitions"`
}
