package node

import (
	"fmt"
	"net"
	"sync"
)

// kafkaPort is a listener that implements kafka.Port.
type kafkaPort struct {
	bound  net.Addr
	listen func(network, addr string) (net.Listener, error)

	mu      sync.Mutex
	changed *sync.Cond
	socket  net.Listener // nil while the port is shut or closed
	closed  bool
}

// newKafkaPort takes over a socket that listen has opened.
func newKafkaPort(socket net.Listener, listen func(network, addr string) (net.Listener, error)) *kafkaPort {
	p := &kafkaPort{bound: socket.Addr(), listen: listen, socket: socket}
	p.changed = sync.NewCond(&p.mu)
	return p
}

// Addr implements net.Listener.
func (p *kafkaPort) Addr() net.Addr { return p.bound }

// Accept implements net.Listener. It waits while the port is shut.
func (p *kafkaPort) Accept() (net.Conn, error) {
	for {
		socket := p.awaitSocket()
		if socket == nil {
			return nil, net.ErrClosed
		}
		conn, err := socket.Accept()
		if err == nil || p.uses(socket) {
			return conn, err
		}
	}
}

// awaitSocket returns nil after Close.
func (p *kafkaPort) awaitSocket() net.Listener {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.socket == nil && !p.closed {
		p.changed.Wait()
	}
	return p.socket
}

func (p *kafkaPort) uses(socket net.Listener) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.socket == socket
}

// Shut implements kafka.Port.
func (p *kafkaPort) Shut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.shutLocked() // the socket is gone either way
}

func (p *kafkaPort) shutLocked() error {
	socket := p.socket
	if socket == nil {
		return nil
	}
	p.socket = nil
	return socket.Close()
}

// Reopen implements kafka.Port. After Close it does nothing.
func (p *kafkaPort) Reopen() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.socket != nil || p.closed {
		return nil
	}
	socket, err := p.listen("tcp", p.bound.String())
	if err != nil {
		return fmt.Errorf("listen on %s again: %w", p.bound, err)
	}
	p.socket = socket
	p.changed.Broadcast()
	return nil
}

// Close implements net.Listener.
func (p *kafkaPort) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.changed.Broadcast()
	return p.shutLocked()
}
