package coordinator

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/replica"
)

// A coordinator that ends because its partition is led elsewhere tells the next one
// how long each member may still be silent. Without that, a member that died a
// moment before would have its whole session again, and the group would wait for it
// for as long. The log does not say it, and a node that dies can't tell.

const (
	// maxSessions in one message, unless one group has more.
	maxSessions = 2000
	// handoffTimeout is how long the next leader is waited for, and how long a
	// coordinator that has not begun yet.
	handoffTimeout = 5 * time.Second
)

// sessionsMessage goes from the last coordinator of a partition to the next.
type sessionsMessage struct {
	TopicID string          `json:"topic_id"`
	Index   int32           `json:"partition"`
	Term    uint64          `json:"term"` // of the last one
	Groups  []groupSessions `json:"groups"`
}

type groupSessions struct {
	Group      string           `json:"group"`
	Generation int32            `json:"generation,omitempty"`
	LeftMS     map[string]int64 `json:"left_ms"` // by member
}

// handoff is a message whose coordinator has not begun yet.
type handoff struct {
	sessionsMessage
	at time.Time
}

// handOff tells the next leader of a partition what its last coordinator here knew.
func (g *Manager) handOff(ctx context.Context, r *statelog.Running[*Coordinator]) {
	known, ago := r.Coordinator.Sessions()
	if len(known) == 0 {
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, handoffTimeout)
	defer cancel()
	for {
		changed := g.Changes.Wait()
		if l, ok := g.Leaders.Of(r.ID); ok && l.Term > r.Term {
			for _, msg := range sessionsMessages(r.ID, r.Term, known, ago+time.Since(began)) {
				if l.Node == g.Self {
					_, _ = g.importSessions(l.Node, msg) // led here again
				} else {
					g.Host.Net().Send(l.Node, peers.KindSessions, msg)
				}
			}
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// sessionsMessages encodes what is left of sessions after some time, each group in
// one piece.
func sessionsMessages(id peers.PartitionID, term uint64, known []group.Sessions, ago time.Duration) (msgs [][]byte) {
	m := sessionsMessage{TopicID: id.TopicID, Index: id.Index, Term: term}
	size := 0
	flush := func() {
		if len(m.Groups) == 0 {
			return
		}
		msg, err := json.Marshal(m)
		if err != nil {
			panic(fmt.Sprintf("BUG: encode sessions: %v", err)) // plain numbers and strings
		}
		msgs, m.Groups, size = append(msgs, msg), nil, 0
	}
	for _, s := range known {
		if size += len(s.Members); size > maxSessions {
			flush()
			size = len(s.Members)
		}
		one := groupSessions{Group: s.Group, Generation: s.Generation, LeftMS: make(map[string]int64, len(s.Members))}
		for _, x := range s.Members {
			one.LeftMS[x.Member] = max(x.Left-ago, 0).Milliseconds()
		}
		m.Groups = append(m.Groups, one)
	}
	flush()
	return msgs
}

// sessions are the message's, whatever numbers are in it.
func (m *sessionsMessage) sessions() []group.Sessions {
	all := make([]group.Sessions, len(m.Groups))
	for i, one := range m.Groups {
		all[i].Group, all[i].Generation = one.Group, one.Generation
		for member, ms := range one.LeftMS {
			left := time.Duration(min(max(ms, 0), int64(replica.Forever/time.Millisecond))) * time.Millisecond
			all[i].Members = append(all[i].Members, group.Session{Member: member, Left: left})
		}
	}
	return all
}

// importSessions takes in what the last coordinator of a partition knew, or keeps it for
// the one that is about to begin.
func (g *Manager) importSessions(from int32, msg []byte) ([]byte, error) {
	var m sessionsMessage
	if err := json.Unmarshal(msg, &m); err != nil {
		return nil, fmt.Errorf("sessions from node %d: %w", from, err)
	}
	t := g.Store.View().Topics.Get(OffsetsTopic)
	if t.ID != m.TopicID || m.Index < 0 || m.Index >= t.Partitions {
		return nil, nil // of a topic that is gone
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.running.Of(m.Index); r != nil && r.Term > m.Term {
		// A coordinator that tells late was paused, and its members' time was not.
		if time.Since(r.Began) < handoffTimeout {
			r.Coordinator.Inherit(m.sessions())
		}
		return nil, nil
	}
	if list := g.handoffs[m.Index]; !g.closed && len(list) < maxHandoffs {
		g.handoffs[m.Index] = append(list, handoff{m, time.Now()})
	}
	return nil, nil
}

// maxHandoffs bounds what is kept for a coordinator that has not begun.
const maxHandoffs = 100

// settleLocked gives a coordinator that begins what was kept for it.
func (g *Manager) settleLocked(index int32, c *Coordinator) {
	for _, b := range g.handoffs[index] {
		if ago := time.Since(b.at); b.Term < c.opts.Term && ago < handoffTimeout {
			c.Inherit(b.sessions())
		}
	}
	delete(g.handoffs, index)
}
