package fair

import (
	"fmt"
	"net/netip"
	"sync/atomic"
	"time"
)

// MaxClientID is how many bytes of a client id tell clients apart.
const MaxClientID = 256

// Identity says who a client is.
type Identity struct {
	User     string // the principal; empty without a login
	ClientID string
	Host     netip.Addr // behind a gateway, the client's own
}

// Owner returns the identity without what does not matter for sharing.
func (id Identity) Owner() Identity {
	if id.User != "" {
		return Identity{User: id.User}
	}
	return id
}

// String names the owner in a message.
func (id Identity) String() string {
	switch {
	case id.User != "":
		return fmt.Sprintf("user %q", id.User)
	case id.ClientID == "" && id.Host.IsValid():
		return "address " + id.Host.String()
	case !id.Host.IsValid():
		return fmt.Sprintf("client id %q", id.ClientID)
	}
	return fmt.Sprintf("client id %q at %s", id.ClientID, id.Host)
}

// A Client is all connections with one identity. Whoever serves them adds to its counters.
type Client struct {
	Identity
	Since time.Time // when its counters began

	Requests       atomic.Int64
	Received, Sent atomic.Int64 // bytes from and to the client
	Throttled      atomic.Int64 // nanoseconds that it was told to wait for a quota
	Waited         atomic.Int64 // nanoseconds in the lines of pools

	software atomic.Pointer[string]

	held tally
	// name is the tally of the user or the client id. host is that of the address, and nil for a user.
	name, host *tally

	members map[*Member]struct{} // under Table.mu
	left    time.Time            // when the last member did; under Table.mu
}

// A tally is what a set of clients holds of each pool of the table.
type tally struct {
	of      [maxPools]atomic.Int64
	clients int // under Table.mu
}

// SetSoftware notes the name and version that the client has announced.
func (c *Client) SetSoftware(software string) { c.software.Store(&software) }

// Software returns what SetSoftware has noted last.
func (c *Client) Software() string {
	if software := c.software.Load(); software != nil {
		return *software
	}
	return ""
}

// Held returns what the client holds of a pool. Of a stored resource, it is what the client's whole
// owner has recently created.
func (c *Client) Held(p *Pool) int64 {
	if p.creators != nil {
		return p.creators.Of(c.Identity)
	}
	return c.held.of[p.index].Load()
}

func (c *Client) add(p *Pool, n int64) {
	c.held.of[p.index].Add(n)
	c.name.of[p.index].Add(n)
	if c.host != nil {
		c.host.of[p.index].Add(n)
	}
}

// owned returns what the client's owner holds.
func (c *Client) owned(p *Pool) int64 {
	if c.host == nil {
		return c.name.of[p.index].Load()
	}
	return c.Held(p)
}

// tallies returns the two tallies that make the size of the client's owner. A user's counts twice.
func (c *Client) tallies() [2]*tally {
	if c.host == nil {
		return [2]*tally{c.name, c.name}
	}
	return [2]*tally{c.name, c.host}
}

// weight is the size of the client's owner.
func (c *Client) weight(p *Pool) int64 {
	both := c.tallies()
	return both[0].of[p.index].Load() + both[1].of[p.index].Load()
}

// crowd returns what the client's id or its address holds, whichever is more.
func (c *Client) crowd(p *Pool) int64 {
	both := c.tallies()
	return max(both[0].of[p.index].Load(), both[1].of[p.index].Load())
}

// resembles reports whether two clients have their user, client id or address in common.
func (c *Client) resembles(other *Client) bool {
	ours, theirs := c.tallies(), other.tallies()
	return ours[0] == theirs[0] || ours[1] == theirs[1]
}

// excess returns by how much c's owner would be larger than other's, if other held n more.
func (c *Client) excess(p *Pool, other *Client, n int64) (excess int64) {
	theirs := other.tallies()
	for i, ours := range c.tallies() {
		if ours != theirs[i] {
			excess += ours.of[p.index].Load() - theirs[i].of[p.index].Load() - n
		}
	}
	return excess
}
