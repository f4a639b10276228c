package dial

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"
	"time"
)

// headStart is how long one address of a name is tried before the next one is tried as well.
const headStart = 300 * time.Millisecond

// TCP gives up on an IP address after a timeout; 0: when its context ends. A name's look-up does not count.
func TCP(timeout time.Duration) Func {
	d := net.Dialer{Timeout: timeout, KeepAlive: 15 * time.Second}
	open := func(ctx context.Context, addr string) (net.Conn, error) { return d.DialContext(ctx, "tcp", addr) }
	return Resolving(open, max(timeout, LookupAllowance))
}

// Resolving looks names up as Lookup does, for up to limit, and passes only IP addresses to open.
func Resolving(open Func, limit time.Duration) Func {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if !IsName(addr) {
			return open(ctx, addr)
		}
		host, port, _ := net.SplitHostPort(addr)
		ips, err := lookUpWithin(ctx, host, limit)
		if err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
		return openAny(ctx, open, otherFamilySecond(ips), port)
	}
}

// otherFamilySecond keeps a broken IPv6 route from costing a headStart for each IPv6 address.
func otherFamilySecond(ips []string) []string {
	i := slices.IndexFunc(ips, func(ip string) bool { return strings.Contains(ip, ":") != strings.Contains(ips[0], ":") })
	if i < 0 {
		return ips
	}
	return slices.Concat(ips[:1], ips[i:i+1], ips[1:i], ips[i+1:])
}

// openAny returns the first connection that succeeds, or else the first error.
func openAny(ctx context.Context, open Func, ips []string, port string) (conn net.Conn, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type attempt struct {
		conn net.Conn
		err  error
	}
	ended := make(chan attempt)
	for running := 0; running > 0 || len(ips) > 0; {
		var next <-chan time.Time
		if len(ips) > 0 {
			addr := net.JoinHostPort(ips[0], port)
			ips, running, next = ips[1:], running+1, time.After(headStart)
			go func() {
				c, err := open(ctx, addr)
				ended <- attempt{c, err}
			}()
		}
		select {
		case <-next:
		case a := <-ended:
			switch running--; {
			case a.err != nil:
				err = cmp.Or(err, a.err)
			case conn != nil:
				a.conn.Close()
			default:
				conn, ips = a.conn, nil
				cancel()
			}
		}
	}
	if conn != nil {
		return conn, nil
	}
	return nil, err
}
