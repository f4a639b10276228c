package etcdmember

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"strconv"
)

// Listen sets the IP address on which this node's member listens, and the host name by which the
// others know it, if any. It is called before anything is started; without it the last ones stay.
func (m *Membership) Listen(host, name string) { m.host, m.hostName = host, name }

// clientURL and peerURL are what the member advertises.
func (m *Membership) clientURL() url.URL { return m.url(m.cfg.ClientPort, m.tls.strict()) }
func (m *Membership) peerURL() url.URL   { return m.url(m.cfg.PeerPort, m.peerTLS.Load()) }

func (m *Membership) url(port int, secured bool) url.URL {
	u := url.URL{Scheme: "http", Host: net.JoinHostPort(cmp.Or(m.hostName, m.host), strconv.Itoa(port))}
	if secured {
		u.Scheme = "https"
	}
	return u
}

// bound returns where the member listens for an advertised URL.
func (m *Membership) bound(u url.URL) url.URL {
	u.Host = net.JoinHostPort(m.host, u.Port())
	return u
}

// isHere reports whether a client URL is this member's, by name or address, with or without TLS.
func (m *Membership) isHere(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && (u.Host == m.clientURL().Host || u.Host == m.bound(m.clientURL()).Host)
}

// portsFree says which port of etcd's is taken.
func (m *Membership) portsFree() error {
	client, peer := m.bound(m.clientURL()), m.bound(m.peerURL())
	for _, p := range []struct{ host, flag string }{{client.Host, "--etcd-client-port"}, {peer.Host, "--etcd-peer-port"}} {
		ln, err := net.Listen("tcp", p.host)
		if err != nil {
			return fmt.Errorf("can't listen on %s for etcd (%s): %w", p.host, p.flag, err)
		}
		if err := ln.Close(); err != nil {
			return err
		}
	}
	return nil
}
