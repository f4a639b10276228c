package statelog

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

const (
	// serveTimeout is how long a node works on a question before it answers with what it has.
	serveTimeout = 2 * time.Second
	// askTimeout is when a question or its answer counts as lost.
	askTimeout = serveTimeout + time.Second
	// Failed questions are repeated after a pause that doubles, or when a leader changes.
	MinPause, MaxPause = 5 * time.Millisecond, 250 * time.Millisecond
)

// ErrNoAnswer is the only error of Relay.Ask.
var ErrNoAnswer = errors.New("the leader of the partition does not answer")

// Envelope is embedded in the questions and answers of a Relay.
type Envelope struct {
	Serial uint64 `json:"serial"`
}

func (e *Envelope) envelope() *Envelope { return e }

// envelopeOf takes a pointer to a question or an answer.
func envelopeOf(message any) *Envelope { return message.(interface{ envelope() *Envelope }).envelope() }

// network is the part of raftnet.Net that a relay uses.
type network interface {
	peercall.Sender
	peercall.Receiver
	Life() uint64
}

// A Relay carries questions and answers as one-way control messages. A call would hold up the
// peer's other control messages during a commit, or queue behind bulk transfers.
// Q and A are structs that embed Envelope.
type Relay[Q, A any] struct {
	requests  peercall.Notice[Q]
	responses peercall.Notice[A]

	self    int32
	net     network
	changes *peers.Notifier
	serve   func(context.Context, Q) A
	ctx     context.Context
	cancel  context.CancelFunc
	serving sync.WaitGroup

	mu      sync.Mutex
	serial  uint64
	waiting map[uint64]chan<- A
}

// NewRelay handles two kinds of messages. It is called before the network starts.
func NewRelay[Q, A any](self int32, net network, requests peercall.Notice[Q], responses peercall.Notice[A], changes *peers.Notifier, serve func(context.Context, Q) A) *Relay[Q, A] {
	// Serials begin anywhere, so that an answer to an earlier process matches none.
	r := &Relay[Q, A]{requests: requests, responses: responses, self: self, net: net, changes: changes, serve: serve, serial: net.Life(), waiting: make(map[uint64]chan<- A)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	requests.Handle(net, r.handleRequest)
	responses.Handle(net, r.handleResponse)
	return r
}

// Close waits for the questions of peers that are being served.
func (r *Relay[Q, A]) Close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.serving.Wait()
}

// Ask gives up when leads reports false, which it is asked after every change of leaders.
func (r *Relay[Q, A]) Ask(ctx context.Context, node int32, q Q, leads func() bool) (none A, _ error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	switch node {
	case 0:
		return none, ErrNoAnswer
	case r.self:
		return r.serve(ctx, q), nil
	}
	answered := make(chan A, 1)
	r.mu.Lock()
	r.serial++
	envelopeOf(&q).Serial, r.waiting[r.serial] = r.serial, answered
	r.mu.Unlock()
	defer r.take(envelopeOf(&q).Serial)
	changed := r.changes.Wait()
	r.requests.Send(r.net, q, node)
	for leads() {
		select {
		case a := <-answered:
			return a, nil
		case <-changed:
			changed = r.changes.Wait()
		case <-ctx.Done():
			return none, ErrNoAnswer
		}
	}
	return none, ErrNoAnswer
}

// Pause reports false if ctx has ended or the relay is closed.
func (r *Relay[Q, A]) Pause(ctx context.Context, changed <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil && r.ctx.Err() == nil
}

func (r *Relay[Q, A]) take(serial uint64) chan<- A {
	r.mu.Lock()
	defer r.mu.Unlock()
	answered := r.waiting[serial]
	delete(r.waiting, serial)
	return answered
}

// handleRequest serves a peer's request on another goroutine, and sends the response with the same serial.
func (r *Relay[Q, A]) handleRequest(from int32, request Q) {
	r.Go(func(ctx context.Context) {
		response := r.serve(ctx, request)
		envelopeOf(&response).Serial = envelopeOf(&request).Serial
		r.responses.Send(r.net, response, from)
	})
}

// Go runs f with a timeout, on a goroutine that Close waits for. It reports false if the relay is closed.
func (r *Relay[Q, A]) Go(f func(context.Context)) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return false
	}
	r.serving.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, serveTimeout)
		defer cancel()
		f(ctx)
	})
	return true
}

// handleResponse passes a response to the call of Ask that waits for it, if there still is one.
func (r *Relay[Q, A]) handleResponse(_ int32, response A) {
	waiter := r.take(envelopeOf(&response).Serial)
	if waiter != nil {
		waiter <- response
	}
}
