package kafka

import (
	"math"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// sessionCache has the fetch sessions of all clients. Their number (Kafka's
// max.incremental.fetch.session.cache.slots) and their memory are shared by owner. A client that gets
// no session fetches without one.
type sessionCache struct {
	places, memory *fair.Pool // nil in a gateway, which makes no sessions
	now            func() time.Time

	mu      sync.Mutex // held for each claim, and so in Standing and GiveWay
	byID    map[int32]*fetchSession
	removed []*fetchSession // for unlock to bury
	claimed time.Time       // of the latest claim, so that Standing need not read the clock for each session
	parts   int
	evicted int64
}

// booking is what the cache knows of a session. It is guarded by the cache's mu.
type booking struct {
	cache         *sessionCache
	place, memory fair.Hold

	epoch   int32 // of the next fetch
	size    int   // partitions
	bytes   int64
	touched time.Time
	gone    bool
}

// sessionRest is how long a session must have been unused to make way for any other, as in Kafka.
const sessionRest = 2 * time.Minute

// sessionExpiry is how long an unused session stays although there is room. A session keeps its
// partitions in memory, even deleted ones, and a client that crashes does not end it.
const sessionExpiry = 3 * fetchWait

func newSessionCache(now func() time.Time) *sessionCache {
	return &sessionCache{now: now, byID: make(map[int32]*fetchSession)}
}

// unlock releases mu, and then buries the sessions that were removed under it.
func (c *sessionCache) unlock() {
	removed := c.removed
	c.removed = nil
	c.mu.Unlock()
	for _, f := range removed {
		f.bury()
	}
}

// add makes a session of a full fetch's partitions, whose token the fetch has. It
// returns nil when there is no room.
func (c *sessionCache) add(op *fetchOp) *fetchSession {
	f := &fetchSession{owner: ownerOf(op.x.caller), ids: op.x.version >= 13, round: firstRound, token: make(chan struct{}, 1), parts: op.parts, bell: op.bell,
		byKey: make(map[partKey]*fetchPart, len(op.parts))}
	if f.bell == nil {
		f.bell = make(chan struct{}, 1)
	}
	for _, p := range f.parts {
		p.told()
		f.bytes += p.weight()
	}
	f.size, f.epoch = len(f.parts), 1
	f.cache = c
	f.place = c.places.Hold(op.x.client, f)
	f.memory = c.memory.Hold(op.x.client, f)
	if !c.book(f) {
		return nil
	}
	for _, p := range f.parts {
		f.byKey[p.key()] = p
	}
	return f
}

// book gives a new session its room and its id.
func (c *sessionCache) book(f *fetchSession) bool {
	c.mu.Lock()
	defer c.unlock()
	c.claimed = c.now()
	c.expireLocked()
	// Memory is first. A session that makes way for it also frees a place, so none does in vain.
	if !f.memory.Claim(f.bytes) || !f.place.Claim(1) {
		f.memory.Release()
		return false
	}
	f.touched = c.claimed
	for f.id == 0 || c.byID[f.id] != nil {
		f.id = rand.Int32N(math.MaxInt32-1) + 1
	}
	c.byID[f.id] = f
	c.parts += f.size
	return true
}

// expireLocked removes the sessions that were unused for sessionExpiry.
func (c *sessionCache) expireLocked() {
	oldest := c.claimed.Add(-sessionExpiry)
	for _, f := range c.byID {
		if f.touched.Before(oldest) {
			c.removeLocked(f)
		}
	}
}

// Standing implements fair.Holder, by the cache's clock.
func (f *fetchSession) Standing(time.Time) fair.Standing {
	idle := f.cache.claimed.Sub(f.touched)
	return fair.Standing{Idle: idle, Stalled: idle > sessionRest}
}

// GiveWay implements fair.Holder. The client's next fetch gets FETCH_SESSION_ID_NOT_FOUND.
func (f *fetchSession) GiveWay(error) {
	f.cache.evicted++
	f.cache.removeLocked(f)
}

// resume finds the session of an incremental fetch, and counts it.
func (c *sessionCache) resume(id, epoch int32, ids bool, by sessionOwner) (*fetchSession, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.byID[id]
	switch {
	case f == nil || f.owner != by:
		return nil, kerr.FetchSessionIDNotFound
	case f.epoch != epoch:
		return nil, kerr.InvalidFetchSessionEpoch
	case f.ids != ids:
		return nil, kerr.FetchSessionTopicIDError
	}
	if f.epoch++; f.epoch < 0 {
		f.epoch = 1
	}
	f.touched = c.now()
	return f, nil
}

// grow books partitions that a session takes in. With negative amounts it cannot fail.
func (c *sessionCache) grow(f *fetchSession, n int, bytes int64) bool {
	c.mu.Lock()
	defer c.unlock()
	if !f.gone {
		c.claimed = c.now()
		if !f.memory.Claim(f.bytes + bytes) {
			return false
		}
		c.parts += n
	}
	f.size, f.bytes = f.size+n, f.bytes+bytes
	return true
}

// removeOwn is remove for a client, who can end only its own sessions.
func (c *sessionCache) removeOwn(id int32, by sessionOwner) {
	c.mu.Lock()
	f := c.byID[id]
	c.mu.Unlock()
	if f != nil && f.owner == by {
		c.remove(id)
	}
}

// remove ends a session, if it is there.
func (c *sessionCache) remove(id int32) {
	c.mu.Lock()
	defer c.unlock()
	if f := c.byID[id]; f != nil {
		c.removeLocked(f)
	}
}

// removeLocked must be followed by unlock.
func (c *sessionCache) removeLocked(f *fetchSession) {
	delete(c.byID, f.id)
	f.gone = true
	f.place.Release()
	f.memory.Release()
	c.parts -= f.size
	c.removed = append(c.removed, f)
}

func (c *sessionCache) isGone(f *fetchSession) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f.gone
}

// clear ends all sessions.
func (c *sessionCache) clear() {
	c.mu.Lock()
	defer c.unlock()
	for _, f := range c.byID {
		c.removeLocked(f)
	}
}

// counts are the sessions, their partitions, and how many had to make way.
func (c *sessionCache) counts() (sessions, parts, evicted int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(len(c.byID)), int64(c.parts), c.evicted
}
