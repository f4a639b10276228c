package fair

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxPools = 40
	// A client without a connection stays listed for linger, while there are at most maxLingering such clients.
	linger       = time.Minute
	maxLingering = 1024
)

// A Table has the pools and the clients of one node or gateway. It is safe for concurrent use.
type Table struct {
	mu        sync.Mutex
	pools     []*Pool
	clients   map[Identity]*Client
	tallies   map[tallyKey]*tally
	lingering []*Client // in the order in which they left; some have returned
}

// tallyKey has one of its fields set, or none for the empty client id.
type tallyKey struct {
	user, clientID string
	host           netip.Addr
	isHost         bool
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{clients: make(map[Identity]*Client), tallies: make(map[tallyKey]*tally)}
}

// NewPool returns a pool of a positive size. It replaces an earlier pool of the resource, which must
// no longer be in use.
func (t *Table) NewPool(r *Resource, size int64) *Pool {
	t.mu.Lock()
	defer t.mu.Unlock()
	index := slices.IndexFunc(t.pools, func(p *Pool) bool { return p.Resource == r })
	if index < 0 {
		index = len(t.pools)
		t.pools = append(t.pools, nil)
	}
	if index == maxPools {
		panic("BUG: more resources than a tally has room for")
	}
	t.pools[index] = newPool(r, size, index)
	return t.pools[index]
}

// Pools returns the pools in the order of their creation.
func (t *Table) Pools() []*Pool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.pools)
}

// A Member is a connection of a client, or an HTTP request.
type Member struct {
	*Client
	table      *Table
	disconnect func(cause error)
}

// Join counts a connection in, until Leave. disconnect ends it, and must not block. It is nil for a
// connection within the process, which is neither counted nor ended.
func (t *Table) Join(id Identity, disconnect func(cause error)) *Member {
	id.ClientID = id.ClientID[:min(len(id.ClientID), MaxClientID)]
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.clients[id]
	if c == nil {
		c = t.addLocked(id)
	}
	m := &Member{Client: c, table: t, disconnect: disconnect}
	c.members[m] = struct{}{}
	return m
}

func (t *Table) addLocked(id Identity) *Client {
	id.ClientID = strings.Clone(id.ClientID)
	c := &Client{Identity: id, Since: time.Now(), members: make(map[*Member]struct{})}
	t.clients[id] = c
	for _, key := range tallyKeys(id) {
		shared := t.tallies[key]
		if shared == nil {
			shared = new(tally)
			t.tallies[key] = shared
		}
		shared.clients++
		if key.isHost {
			c.host = shared
		} else {
			c.name = shared
		}
	}
	return c
}

func tallyKeys(id Identity) []tallyKey {
	if id.User != "" {
		return []tallyKey{{user: id.User}}
	}
	return []tallyKey{{clientID: id.ClientID}, {host: id.Host, isHost: true}}
}

// Leave counts the connection out. Its client may still hold something, and give it back later.
func (m *Member) Leave() {
	t, c := m.table, m.Client
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(c.members, m)
	if len(c.members) > 0 {
		return
	}
	if c.left.IsZero() {
		t.lingering = append(t.lingering, c)
	}
	c.left = time.Now()
	t.sweepLocked(c.left)
}

// sweepLocked forgets the clients that have lingered for long enough.
func (t *Table) sweepLocked(now time.Time) {
	for len(t.lingering) > 0 {
		c := t.lingering[0]
		returned := len(c.members) > 0
		if !returned && len(t.lingering) <= maxLingering && now.Sub(c.left) < linger {
			return
		}
		t.lingering[0] = nil
		t.lingering = t.lingering[1:]
		c.left = time.Time{}
		if !returned {
			t.forgetLocked(c)
		}
	}
}

func (t *Table) forgetLocked(c *Client) {
	delete(t.clients, c.Identity)
	for _, key := range tallyKeys(c.Identity) {
		shared := t.tallies[key]
		shared.clients--
		if shared.clients == 0 {
			delete(t.tallies, key)
		}
	}
}

// Clients returns the clients that are connected, or have been a moment ago, in no order.
func (t *Table) Clients() []*Client {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweepLocked(time.Now())
	return slices.Collect(maps.Values(t.clients))
}

// Connections returns how many connections a client has.
func (t *Table) Connections(c *Client) int { return len(t.disconnectors(c)) }

// Disconnect ends the connections of a client, and returns their number.
func (t *Table) Disconnect(c *Client, cause error) int {
	all := t.disconnectors(c)
	for _, disconnect := range all {
		disconnect(cause)
	}
	return len(all)
}

func (t *Table) disconnectors(c *Client) (all []func(error)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for m := range c.members {
		if m.disconnect != nil {
			all = append(all, m.disconnect)
		}
	}
	return all
}
