package localcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
)

// Address is one port of the cluster. Each field is a HOST:PORT.
type Address struct {
	Listen     string
	local      string // for this process to connect to
	advertised string // empty: the node chooses one of the machine's addresses
}

// Client is the address to give to clients.
func (a Address) Client() string { return cmp.Or(a.advertised, a.local) }

// PortError says that the cluster cannot listen on a port.
type PortError struct {
	Service string // kafka, http or etcd
	Err     error
}

func (e *PortError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *PortError) Unwrap() error { return e.Err }

// URL adds the scheme to an address of HTTP or etcd.
func (c *Cluster) URL(addr string) string {
	if c.Secured {
		return "https://" + addr
	}
	return "http://" + addr
}

// Brokers are the Kafka addresses for clients.
func (c *Cluster) Brokers() (addrs []string) {
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Kafka.Client())
	}
	return addrs
}

// IsWildcard reports whether a host stands for every address of the machine.
func IsWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func localHost(host string) string {
	if IsWildcard(host) {
		return "127.0.0.1"
	}
	return host
}

// address returns the i-th port from first on, or a free one if first is 0.
func (c *Cluster) address(host string, first, i int, advertise []string) (a Address, err error) {
	port := strconv.Itoa(first + i)
	if first == 0 {
		if port, err = c.reservePort(host); err != nil {
			return a, fmt.Errorf("find a free port on %s: %w", host, err)
		}
	}
	a = Address{Listen: net.JoinHostPort(host, port), local: net.JoinHostPort(localHost(host), port)}
	if len(advertise) > 0 {
		a.advertised = advertise[i]
		if name, mapped, _ := net.SplitHostPort(a.advertised); mapped == "0" {
			a.advertised = net.JoinHostPort(name, port)
		}
	} else if !IsWildcard(host) {
		a.advertised = a.Listen
	}
	return a, nil
}

// reservePort finds a free port and keeps a connection to it open until Close. The kernel does not
// hand out a port that has a connection, but lets a listener ask for it by number. So a stopped
// node refuses connections, and still finds its port free when it starts.
func (c *Cluster) reservePort(host string) (port string, err error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return "", err
	}
	host, port, _ = net.SplitHostPort(ln.Addr().String())
	addr := net.JoinHostPort(localHost(host), port)
	if err := errors.Join(c.holdConnection(ln, addr), ln.Close()); err != nil {
		return "", err
	}
	// A child process that is being started has a copy of the listener for a moment.
	for range 1000 {
		conn, refused := net.DialTimeout("tcp", addr, time.Second)
		if refused != nil {
			break
		}
		conn.Close()
		time.Sleep(5 * time.Millisecond)
	}
	return port, nil
}

func (c *Cluster) holdConnection(ln net.Listener, addr string) error {
	client, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	c.reserved = append(c.reserved, client)
	for {
		server, err := ln.Accept()
		if err != nil {
			return err
		}
		if server.RemoteAddr().String() == client.LocalAddr().String() {
			c.reserved = append(c.reserved, server)
			return nil
		}
		server.Close() // a client of the port's previous owner
	}
}

// dialLocally lets the nodes reach each other by advertised addresses that work only outside a
// container.
func (c *Cluster) dialLocally(open dial.Func) dial.Func {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		for _, n := range c.Nodes {
			for _, a := range []Address{n.Kafka, n.HTTP} {
				if addr == a.advertised {
					return open(ctx, a.local)
				}
			}
		}
		return open(ctx, addr)
	}
}
