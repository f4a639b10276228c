package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// A connection belongs to a client in Options.Clients: at first by its address, and then by its login and
// the client id of its last request.

// software is what a client has said about itself in ApiVersions.
type software struct{ name, version string }

// maxSoftware is how many bytes of both are kept at most.
const maxSoftware = 256

func (c *conn) client() *fair.Client { return c.member.Load().Client }

func (c *conn) identity() fair.Identity {
	id := fair.Identity{ClientID: c.clientID, Host: c.host.addr}
	if caller := c.login.caller.Load(); caller != nil {
		id = caller.Identity(c.clientID)
	}
	if c.behindGateway.IsValid() {
		id.Host = c.behindGateway
	}
	return id
}

// join makes the connection a member of the client that it is now.
func (c *conn) join() (previous *fair.Member) {
	disconnect := c.abort
	if c.inside {
		disconnect = nil
	}
	c.joinedAs = c.login.caller.Load()
	return c.member.Swap(c.srv.opts.Clients.Join(c.identity(), disconnect))
}

// rejoin moves the connection to another client.
func (c *conn) rejoin() {
	previous := c.join()
	c.place.Transfer(c.client())
	c.newcomer.Transfer(c.client())
	c.showSoftware()
	previous.Leave()
}

func (c *conn) showSoftware() {
	if s := c.software.Load(); s != nil && !c.inside {
		c.client().SetSoftware(s.name + "/" + s.version)
	}
}

// identify takes in the client id of a request, and a login since the last one.
func (c *conn) identify(clientID []byte) error {
	renamed := c.clientID != string(clientID)
	if renamed {
		if err := c.setClientID(clientID); err != nil {
			return err
		}
	}
	if renamed || c.joinedAs != c.login.caller.Load() {
		c.rejoin()
	}
	return nil
}

// setClientID keeps the client id of a request, which may be as large as the connection itself.
func (c *conn) setClientID(id []byte) error {
	b, n := c.srv.opts.Limits.Connections, int64(len(id)-len(c.clientID))
	if len(id) > 1<<10 {
		if err := b.Admit(n, budget.Creation); err != nil {
			return err
		}
	}
	b.Add(n)
	c.clientID = string(id)
	return nil
}

// introduce takes in what an ApiVersions request says about the client.
func (c *conn) introduce(req *kmsg.ApiVersionsRequest) {
	isShort := len(req.ClientSoftwareName)+len(req.ClientSoftwareVersion) <= maxSoftware
	if req.Version >= 3 && isShort && validGreeting(req) {
		c.software.Store(&software{name: req.ClientSoftwareName, version: req.ClientSoftwareVersion})
		c.showSoftware()
	}
	if c.srv.opts.Authenticator != nil || c.srv.opts.Forward != nil {
		return
	}
	if host, ok := tagged.ClientHost.Get(req); ok {
		c.behindGateway = host.Unmap().WithZone("")
		c.rejoin()
	}
}
