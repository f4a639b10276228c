package owner

import (
	"context"
	"net"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// A port has a newcomer for every newcomerShare connections, and at least minNewcomers.
const (
	newcomerShare = 4
	minNewcomers  = 4
)

type listener struct {
	net.Listener
	table                  *fair.Table
	connections, newcomers *fair.Pool

	open  context.Context // ends with Close
	close context.CancelFunc
}

// Listen bounds the connections of ln. One more is open while it waits for room.
func Listen(ln net.Listener, table *fair.Table, limit int) net.Listener {
	l := &listener{
		Listener:    ln,
		table:       table,
		connections: table.NewPool(fair.HTTPConnections, int64(limit)),
		newcomers:   table.NewPool(fair.HTTPNewcomers, int64(max(limit/newcomerShare, minNewcomers))),
	}
	l.open, l.close = context.WithCancel(context.Background())
	return l
}

func (l *listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: nc, table: l.table, running: make(map[*Request]struct{}), idleSince: time.Now()}
	if err := l.admit(c); err != nil {
		c.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}

// admit waits for room, until the listener closes.
func (l *listener) admit(c *conn) error {
	c.binding.Lock()
	defer c.binding.Unlock()
	c.member = l.table.Join(fair.Identity{Host: hostOf(c.RemoteAddr().String())}, c.GiveWay)
	c.place = l.connections.Hold(c.member.Client, c)
	c.newcomer = l.newcomers.Hold(c.member.Client, c)
	if c.place.Try(1) || c.place.ReplaceStalled(1) {
		c.placed.Store(true)
		return nil
	}
	err := c.newcomer.Wait(l.open, 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.idleSince = time.Now()
	return err
}

func (l *listener) Close() error {
	l.close()
	return l.Listener.Close()
}

type connKey struct{}

// WithConn is for http.Server.ConnContext. nc is the connection beneath TLS.
func WithConn(ctx context.Context, nc net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, nc)
}
