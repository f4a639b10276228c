package delivery

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

// claimsCall replaces the sender's claims at a peer. A node calls all peers when its claims change, and repeats
// that while it has any. For n notices, the response has 2n values: first whether each member is busy at the
// peer, and then whether each is overdue there.
var claimsCall = peercall.JSONCall[[]notice, []bool](peercall.KindShareClaims)

const (
	minClaimPause = 5 * time.Millisecond // between messages; it doubles up to sweepInterval
	claimTimeout  = time.Second
	// claimLease is how long a silent peer's claims last, and how long a claim waits for such a peer.
	claimLease = 3 * time.Second
)

// A notice tells peers of a claim.
type notice struct {
	member
	New        bool `json:"new,omitempty"`
	Delivering bool `json:"delivering,omitempty"`  // its latest delivery is recent
	Lapsed     bool `json:"lapsed,omitempty"`      // or suspended: the claim stops no delivery
	AskOverdue bool `json:"ask_overdue,omitempty"` // always set: 0.5.0 tells only if asked
}

// Peers carry a node's claims to the other nodes.
type Peers interface {
	// Up lists the nodes that can take claims now.
	Up() []int32
	peercall.Caller
}

func (s *Service) peers() []int32 {
	if s.opts.Peers == nil {
		return nil
	}
	return s.opts.Peers.Up()
}

// Listen handles the peers' claims. It is called before the network starts.
func (s *Service) Listen(net peercall.Receiver) { claimsCall.Handle(net, s.handleClaims) }

// handleClaims replaces a peer's claims, and wakes the groups of the members that it no longer claims. The
// response has a busy flag for each notice, followed by an overdue flag for each.
func (s *Service) handleClaims(from int32, notices []notice) ([]bool, error) {
	current := peerClaims{members: map[member]notice{}, heard: time.Now()}
	for _, n := range notices {
		if !n.Lapsed {
			current.members[n.member] = n
		}
	}
	previous := s.claims.replace(from, current)
	for m := range previous {
		if _, ok := current.members[m]; !ok {
			s.wake(m.Group)
		}
	}

	response := make([]bool, 2*len(notices))
	for i, n := range notices {
		busy, overdue := s.work(n.member)
		response[i] = busy || s.claims.leaving(n.member)
		response[len(notices)+i] = overdue
	}
	return response, nil
}

func (cs *claims) replace(node int32, next peerClaims) (before map[member]notice) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if before, cs.peers[node] = cs.peers[node].members, next; len(next.members) == 0 {
		delete(cs.peers, node)
	}
	if !maps.Equal(before, next.members) {
		cs.changedLocked()
	}
	return before
}

// expire forgets the claims of silent peers, and returns their members.
func (cs *claims) expire() (freed []member) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for node, p := range cs.peers {
		if time.Since(p.heard) > claimLease {
			freed = slices.AppendSeq(freed, maps.Keys(p.members))
			delete(cs.peers, node)
			cs.changedLocked()
		}
	}
	return freed
}

func (cs *claims) listOwn() []*claim {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Collect(maps.Values(cs.own))
}

// describe returns a notice for each of this node's claims.
func (cs *claims) describe(own []*claim) []notice {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	notices := make([]notice, len(own))
	for i, c := range own {
		notices[i] = notice{
			member:     c.member,
			New:        time.Since(c.made) < unusedClaimLife,
			Delivering: time.Since(c.deliveredAt) < unusedClaimLife,
			Lapsed:     c.lapsed.Load() || c.suspended.Load(),
			AskOverdue: true,
		}
	}
	return notices
}

// settle stores the verdict of all nodes on a claim, and reports whether that has suspended it. A member that
// holds its last delivery stays claimed.
func (cs *claims) settle(c *claim, settings share.Settings, idle, overdue bool) (suspends bool) {
	c.w.mu.Lock()
	defer c.w.mu.Unlock()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	is := overdue && !c.w.locks.HoldsLast(settings, c.ID)
	was := c.suspended.Swap(is)
	c.granted = idle && !was // otherwise the peers are still delivering to the member
	if is || was {
		c.progressAt = time.Now()
	}
	if is != was {
		cs.changedLocked()
	}
	select {
	case <-c.asked:
	default:
		close(c.asked)
	}
	return is && !was
}

// exchangeClaims keeps the peers informed, and ends outdated claims, until ctx ends.
func (s *Service) exchangeClaims(ctx context.Context) {
	var repeat <-chan time.Time
	for pause, announced := minClaimPause, false; ; pause = min(2*pause, sweepInterval) {
		select {
		case <-ctx.Done():
			return
		case <-s.claims.changed:
			pause = minClaimPause
		case <-repeat:
		}
		for _, m := range s.claims.expire() {
			s.wake(m.Group)
		}
		if own := s.claims.listOwn(); len(own) > 0 || announced {
			announced = len(own) > 0
			s.announce(ctx, own)
		}
		if repeat = nil; s.claims.exist.Load() {
			repeat = time.After(pause)
		}
	}
}

func (s *Service) announce(ctx context.Context, own []*claim) {
	replies := s.sendClaims(ctx, own)
	missing := func(reply []bool) bool { return len(reply) != 2*len(own) }
	for i, c := range own {
		if !slices.ContainsFunc(replies, missing) {
			c.heard = time.Now()
		}
		idle := !slices.ContainsFunc(replies, func(reply []bool) bool {
			if missing(reply) {
				return time.Since(c.heard) < claimLease
			}
			return reply[i]
		})
		_, overdue := s.work(c.member)
		overdue = overdue || slices.ContainsFunc(replies, func(reply []bool) bool { return !missing(reply) && reply[len(own)+i] })
		if s.claims.settle(c, s.opts.Settings(c.Group), idle, overdue) {
			s.wake(c.Group)
		}
		ready := s.claims.allow(c.w, c.member, true) && !s.busy(c.member)
		if s.review(c, !ready); ready {
			c.w.waiters.Ring()
		}
	}
}

// sendClaims sends this node's claims to all peers at once. It returns each peer's response, or nil in its place.
func (s *Service) sendClaims(ctx context.Context, own []*claim) [][]bool {
	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()
	notices := s.claims.describe(own)
	nodes := s.peers()
	responses := make([][]bool, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() {
			response, err := claimsCall.Do(ctx, s.opts.Peers, node, notices)
			if err == nil {
				responses[i] = response
			}
		})
	}
	calls.Wait()
	return responses
}
