package fair

import "time"

// A Waiter is a request in a pool's line.
type Waiter struct {
	Client *Client
	Since  time.Time
}

// Waiters returns the line, in order of arrival.
func (p *Pool) Waiters() []Waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]Waiter, len(p.line))
	for i, w := range p.line {
		all[i] = Waiter{Client: w.hold.client, Since: w.since}
	}
	return all
}

// OwnerHolds returns what the client's user holds of a pool. Without a login it is the mean of what its
// client id and its address hold.
func (c *Client) OwnerHolds(p *Pool) int64 { return c.weight(p) / 2 }

// BelongsTo reports whether the client is part of an owner that Pool.Largest has returned.
func (c *Client) BelongsTo(owner Identity) bool {
	switch {
	case c.User != "" || owner.User != "":
		return c.User == owner.User
	case owner.ClientID == "" && owner.Host.IsValid():
		return c.Host == owner.Host
	}
	return c.ClientID == owner.ClientID
}
