package raftnet

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// AwaitCaller returns the address of a node that dials ln, or nil if none does. A cluster keeps dialling
// the address of a node that is down, so a caller shows that the address belongs to one. It closes ln.
func AwaitCaller(ctx context.Context, ln net.Listener) net.Addr {
	ctx, cancel := context.WithTimeout(ctx, 2*maxRedial)
	defer cancel()
	context.AfterFunc(ctx, func() { ln.Close() })
	callers := make(chan net.Addr, 1)
	var wg sync.WaitGroup
	for {
		conn, err := ln.Accept()
		if err != nil {
			break
		}
		wg.Go(func() {
			if !beginsHandshake(ctx, conn) {
				return
			}
			select {
			case callers <- conn.RemoteAddr():
			default:
			}
			cancel()
		})
	}
	cancel()
	ln.Close() // the port must be free on return
	wg.Wait()
	close(callers)
	return <-callers
}

// beginsHandshake tells a node, with or without TLS, from a probe of the port. It closes conn.
func beginsHandshake(ctx context.Context, conn net.Conn) bool {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) }) // it fails only if conn is closed
	defer stop()
	first := make([]byte, len(magic))
	if _, err := io.ReadFull(conn, first); err != nil {
		return false
	}
	return string(first) == magic || strings.HasPrefix(string(first), tlsHandshake)
}
