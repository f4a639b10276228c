// Package peertest tests the calls and notices of package peercall, without a network.
package peertest

import (
	"context"

	"github.com/raftsman/raftsman/internal/raftnet"
)

// A Loopback passes every message straight to its own handler of that kind, whichever node it is for.
type Loopback struct {
	From     int32 // the sender that handlers see
	handlers [256]func(from int32, payload []byte) ([]byte, error)
}

// Handle implements peercall.Receiver.
func (l *Loopback) Handle(kind byte, handler func(from int32, payload []byte) ([]byte, error)) {
	l.handlers[kind] = handler
}

// HandleWaiting implements peercall.Receiver.
func (l *Loopback) HandleWaiting(kind byte, handler func(from int32, payload []byte) ([]byte, error)) {
	l.Handle(kind, handler)
}

// Deliver runs a kind's handler on a payload, and returns its results.
func (l *Loopback) Deliver(kind byte, payload []byte) ([]byte, error) {
	if l.handlers[kind] == nil {
		return nil, raftnet.ErrNoHandler
	}
	return l.handlers[kind](l.From, payload)
}

// Call implements peercall.Caller.
func (l *Loopback) Call(_ context.Context, _ int32, _ raftnet.Class, kind byte, payload []byte) ([]byte, error) {
	return l.Deliver(kind, payload)
}

// Send implements peercall.Sender.
func (l *Loopback) Send(_ int32, kind byte, payload []byte) {
	_, _ = l.Deliver(kind, payload) // a notice has no response
}

// A SendFunc is a peercall.Sender.
type SendFunc func(node int32, kind byte, payload []byte)

// Send calls the function.
func (f SendFunc) Send(node int32, kind byte, payload []byte) { f(node, kind, payload) }

// A CallFunc is a peercall.Caller.
type CallFunc func(ctx context.Context, node int32, kind byte, payload []byte) ([]byte, error)

// Call calls the function.
func (f CallFunc) Call(ctx context.Context, node int32, _ raftnet.Class, kind byte, payload []byte) ([]byte, error) {
	return f(ctx, node, kind, payload)
}
