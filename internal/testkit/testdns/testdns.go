// Package testdns replaces the process's resolver with a name server in memory, which also works in
// simulated time. Tests that use it must not run in parallel.
package testdns

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// Server is safe for concurrent use.
type Server struct {
	mu    sync.Mutex
	names map[string][]string
	delay time.Duration
}

// Start replaces net.DefaultResolver until the test ends. Call it before starting anything that dials.
func Start(t testing.TB) *Server {
	s, restore := Install()
	t.Cleanup(restore)
	return s
}

// Install replaces net.DefaultResolver until restore is called.
func Install() (_ *Server, restore func()) {
	ctx, cancel := context.WithCancel(context.Background())
	s, before := &Server{names: make(map[string][]string)}, net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go s.serve(ctx, server)
		return withoutDeadline{client}, nil
	}}
	return s, func() {
		cancel()
		net.DefaultResolver = before
	}
}

// Set gives a name these IPv4 addresses.
func (s *Server) Set(name string, addrs ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names[name+"."] = addrs
}

// Delay sets how long the look-up of a name takes that Set was called for.
func (s *Server) Delay(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delay = d
}

// withoutDeadline makes a delay independent of the machine's resolv.conf.
type withoutDeadline struct{ net.Conn }

func (withoutDeadline) SetDeadline(time.Time) error { return nil }

// serve answers one query, which is framed as over TCP.
func (s *Server) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	var m dnsmessage.Message
	if query, err := io.ReadAll(io.LimitReader(conn, int64(size))); err != nil || m.Unpack(query) != nil {
		return
	}
	q := m.Questions[0]
	s.mu.Lock()
	addrs, known := s.names[q.Name.String()]
	delay := s.delay
	s.mu.Unlock()
	m.Response, m.RecursionAvailable = true, true
	if known && q.Type == dnsmessage.TypeA {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return
		}
		for _, addr := range addrs {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: netip.MustParseAddr(addr).As4()},
			})
		}
	}
	if response, err := m.Pack(); err == nil {
		_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...)) // the resolver reports a failure
	}
}
