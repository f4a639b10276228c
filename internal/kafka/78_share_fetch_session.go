package kafka

import (
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// shareKey identifies a share session. Its member includes the user, so that another user with the same
// member id reaches neither the session nor its records.
type shareKey struct{ group, member string }

// A shareSession lives until its client closes it, the connection that opened it ends, or it makes way for a
// smaller owner's. As in Kafka, other connections may use it, and opening it again keeps the member's records.
type shareSession struct {
	shareKey
	all *shareSessions

	// Guarded by shareSessions.mu.
	conn          *conn         // nil once the session is closed
	epoch         int32         // of the next request
	last          chan struct{} // closed when the latest turn has ended
	superseded    chan struct{} // of the latest request
	touched       time.Time     // by that request
	booked        bool          // it has the two holds
	place, memory fair.Hold

	// These belong to the current turn.
	order []SharePartition
	has   map[SharePartition]bool
	fresh []SharePartition // those of order in which the group may have no start offset yet
	first int              // where in order the next fetch begins
	held  heldRecords
	bell  chan struct{}

	forwarder ShareForwarder // in a gateway
	via       ForwardSession // which opened forwarder
}

// shareSessions are a server's share sessions.
type shareSessions struct {
	s              *Server
	places, memory *fair.Pool // a gateway has no places

	mu    sync.Mutex // held for each claim, and so in Standing and GiveWay
	byKey map[shareKey]*shareSession
}

// A shareTurn is a place in a session's order of work. A closed session stays until its last turn has
// ended, so its records are released before a successor acquires any.
type shareTurn struct {
	session     *shareSession
	after, done chan struct{}
}

// admit checks and advances the session's epoch. The caller must run the turn.
func (all *shareSessions) admit(c *ShareCall) (shareTurn, error) {
	key := shareKey{*c.Request.GroupID, strconv.Quote(c.x.caller.Principal) + *c.Request.MemberID}
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.byKey[key]
	switch epoch := c.Request.ShareSessionEpoch; {
	case epoch == sessionInitial:
		if s == nil {
			s = &shareSession{shareKey: key, all: all, bell: make(chan struct{}, 1)}
		}
		if err := s.bookLocked(c.x.client); err != nil {
			return shareTurn{}, err
		}
		all.byKey[key] = s
		s.conn, s.epoch, c.x.conn.shares = c.x.conn, 1, true
	case s == nil || s.conn == nil:
		return shareTurn{}, kerr.ShareSessionNotFound
	case epoch == sessionFinal:
		s.conn = nil
	case epoch != s.epoch:
		return shareTurn{}, kerr.InvalidShareSessionEpoch
	default:
		s.epoch = NextShareEpoch(epoch)
	}
	s.touched = c.arrived
	return s.enqueueLocked(c.Superseded), nil
}

// NextShareEpoch returns the epoch of a session's next request.
func NextShareEpoch(epoch int32) int32 { return epoch%math.MaxInt32 + 1 }

func (all *shareSessions) count() int {
	all.mu.Lock()
	defer all.mu.Unlock()
	return len(all.byKey)
}

// disconnect closes the sessions of a connection that has ended, and waits for their records' release.
func (all *shareSessions) disconnect(c *conn) {
	var releases sync.WaitGroup
	defer releases.Wait()
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.byKey {
		if s.conn == c {
			s.closeLocked(&releases)
		}
	}
}

// closeLocked ends an open session without a request of its client.
func (s *shareSession) closeLocked(releases *sync.WaitGroup) {
	s.conn = nil
	turn := s.enqueueLocked(nil)
	releases.Go(func() { turn.run(s.release) })
}

func (s *shareSession) enqueueLocked(superseded chan struct{}) shareTurn {
	if s.superseded != nil {
		close(s.superseded)
	}
	t := shareTurn{s, s.last, make(chan struct{})}
	s.last, s.superseded = t.done, superseded
	return t
}

func (t shareTurn) run(work func()) {
	if t.after != nil {
		<-t.after
	}
	work()
	s, all := t.session, t.session.all
	all.mu.Lock()
	defer all.mu.Unlock()
	if close(t.done); s.conn == nil && s.last == t.done {
		delete(all.byKey, s.shareKey)
		s.unbookLocked()
	}
}

// abandon closes a session that this turn has failed to open, unless a later request uses it.
func (t shareTurn) abandon() {
	s := t.session
	s.all.mu.Lock()
	unused := s.last == t.done
	if unused {
		s.conn = nil
	}
	s.all.mu.Unlock()
	if unused {
		s.release()
	}
}

func (s *shareSession) release() {
	if shares := s.all.s.opts.Shares; shares != nil {
		shares.Release(s.group, s.member)
	} else if s.forwarder != nil {
		s.forwarder.Close()
		s.forwarder, s.via = nil, nil
	}
}

// update adds and removes a ShareFetch's partitions. The response lists the added ones. After an error
// the session has none, and its client opens it again.
func (s *shareSession) update(c *ShareCall) error {
	if c.Request.ShareSessionEpoch == sessionInitial {
		s.keep(nil)
	}
	for _, t := range c.Request.Topics {
		for _, rp := range t.Partitions {
			if p := (SharePartition{t.TopicID, rp.Partition}); !s.has[p] {
				s.has[p], s.order = true, append(s.order, p)
				s.fresh, c.Adds = append(s.fresh, p), true
				c.Result(p)
			}
		}
	}
	for _, t := range c.Request.ForgottenTopicsData {
		for _, index := range t.Partitions {
			delete(s.has, SharePartition{t.TopicID, index})
			delete(c.results, SharePartition{t.TopicID, index})
		}
	}
	if len(s.has) < len(s.order) {
		s.keep(slices.DeleteFunc(s.order, func(p SharePartition) bool { return !s.has[p] }))
	}
	err := s.account()
	if err != nil {
		s.keep(nil)
	}
	return err
}

// keep replaces the partitions. It allocates, because neither a map nor a slice shrinks.
func (s *shareSession) keep(partitions []SharePartition) {
	s.order, s.has = append([]SharePartition(nil), partitions...), make(map[SharePartition]bool, len(partitions))
	s.fresh = slices.Clone(s.order)
	for _, p := range partitions {
		s.has[p] = true
	}
}
