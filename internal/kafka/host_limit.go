package kafka

import (
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// Options.MaxPerHost does not apply to nodes and gateways. A connection beyond it therefore has a moment
// to show that it is one of theirs.

var errHostLimit = errors.New("the address has as many connections as max.connections.per.ip allows")

// hostCounts are the connections of each address.
type hostCounts struct {
	mu     sync.Mutex
	byHost map[netip.Addr]int
}

// enter counts a connection in, unless its address has limit already.
func (h *hostCounts) enter(host netip.Addr, limit int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byHost[host] >= limit {
		return false
	}
	if h.byHost == nil {
		h.byHost = make(map[netip.Addr]int)
	}
	h.byHost[host]++
	return true
}

func (h *hostCounts) leave(host netip.Addr) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byHost[host]--
	if h.byHost[host] == 0 {
		delete(h.byHost, host)
	}
}

// hostState is where a connection stands with the limit of its address. It belongs to the reader.
type hostState struct {
	addr    netip.Addr // of the socket
	counted bool
	excess  *time.Timer // ends a connection beyond the limit
}

// countHost counts a new connection, or has it closed soon.
func (c *conn) countHost() {
	if !c.tryHost() {
		c.host.excess = time.AfterFunc(c.srv.opts.Limits.LoginTimeout/10, func() { c.abort(errHostLimit) })
	}
}

func (c *conn) tryHost() bool {
	limit := c.srv.opts.MaxPerHost
	if limit == nil || c.host.counted {
		return true
	}
	c.host.counted = c.srv.hosts.enter(c.host.addr, limit(c.host.addr))
	return c.host.counted
}

// checkHost applies the limit, once it is known who has connected.
func (c *conn) checkHost() error {
	if c.fromCluster() {
		c.uncountHost()
		return nil
	}
	if !c.tryHost() {
		return errHostLimit
	}
	c.host.spare()
	return nil
}

// fromCluster reports whether the connection is a node's or a gateway's. A server without logins takes their
// word, and that of the operator's commands, which have the same client ids.
func (c *conn) fromCluster() bool {
	if c.srv.opts.Authenticator != nil {
		return c.login.from.Identity.Role != auth.Client
	}
	return c.behindGateway.IsValid() || ownClientID(c.clientID)
}

func (c *conn) uncountHost() {
	c.host.spare()
	if c.host.counted {
		c.srv.hosts.leave(c.host.addr)
		c.host.counted = false
	}
}

func (h *hostState) spare() {
	if h.excess != nil {
		h.excess.Stop()
	}
}
