package coordinator

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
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

var sessionsNotice = peercall.JSONNotice[sessionsMessage](peercall.KindSessions)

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
					g.importSessions(l.Node, msg) // led here again
				} else {
					sessionsNotice.Send(g.Host.Net(), msg, l.Node)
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

// sessionsMessages lists the time that each session has left, less elapsed. A message has at most
// maxSessions, unless a single group has more: a group is never split.
func sessionsMessages(id peers.PartitionID, term uint64, known []group.Sessions, elapsed time.Duration) []sessionsMessage {
	var messages []sessionsMessage
	size := 0 // sessions in the last message
	for _, s := range known {
		if len(messages) == 0 || size+len(s.Members) > maxSessions {
			messages = append(messages, sessionsMessage{TopicID: id.TopicID, Index: id.Index, Term: term})
			size = 0
		}
		size += len(s.Members)
		leftMS := make(map[string]int64, len(s.Members))
		for _, session := range s.Members {
			leftMS[session.Member] = max(session.Left-elapsed, 0).Milliseconds()
		}
		last := &messages[len(messages)-1]
		last.Groups = append(last.Groups, groupSessions{Group: s.Group, Generation: s.Generation, LeftMS: leftMS})
	}
	return messages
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
func (g *Manager) importSessions(_ int32, m sessionsMessage) {
	t := g.Store.View().Topics.Get(OffsetsTopic)
	if t.ID != m.TopicID || m.Index < 0 || m.Index >= t.Partitions {
		return // of a topic that is gone
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if r := g.running.Of(m.Index); r != nil && r.Term > m.Term {
		// A coordinator that tells late was paused, and its members' time was not.
		if time.Since(r.Began) < handoffTimeout {
			r.Coordinator.Inherit(m.sessions())
		}
		return
	}
	if list := g.handoffs[m.Index]; !g.closed && len(list) < maxHandoffs {
		g.handoffs[m.Index] = append(list, handoff{m, time.Now()})
	}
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
