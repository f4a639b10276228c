package peers

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// maxQueried is the most partitions in one query.
const maxQueried = 2000

var whoLeadsCall = peercall.NewCall(peercall.KindWhoLeads, peercall.JSON[query](), leadersCodec)

// A query requests a peer's records for those of the partitions that it leads.
type query struct {
	Partitions []subject `json:"partitions"`
}

// Query finds out whether peers have taken over what this node believes that it leads. A node whose disk
// hangs does not learn that otherwise. Failures are ignored, because the caller repeats the query.
func (l *Leaders) Query(ctx context.Context, net peercall.Caller) {
	l.mu.Lock()
	led := slices.Collect(maps.Keys(l.ledLocked()))
	l.mu.Unlock()
	var calls sync.WaitGroup
	for part := range slices.Chunk(led, maxQueried) {
		for _, peer := range l.peers() {
			calls.Go(func() {
				response, err := whoLeadsCall.Do(ctx, net, peer, query{Partitions: part})
				if err == nil {
					l.handleLeaders(peer, response)
				}
			})
		}
	}
	calls.Wait()
}

// handleQuery returns a record for each queried partition that this node leads, among the first maxQueried.
func (l *Leaders) handleQuery(_ int32, q query) (leaderMessage, error) {
	queried := q.Partitions[:min(len(q.Partitions), maxQueried)]
	l.mu.Lock()
	defer l.mu.Unlock()
	led := l.ledLocked()
	response := leaderMessage{From: l.self}
	for _, s := range queried {
		if leader, ok := led[s]; ok {
			response.Leads = append(response.Leads, leader.record(s))
		}
	}
	return response, nil
}
