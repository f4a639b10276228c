package statelog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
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
	Handle(kind byte, h func(from int32, payload []byte) ([]byte, error))
	Send(node int32, kind byte, payload []byte)
	Life() uint64
}

// A Relay carries questions and answers as one-way control messages. A call would hold up the
// peer's other control messages during a commit, or queue behind bulk transfers.
// Q and A are structs that embed Envelope, and travel as JSON.
type Relay[Q, A any] struct {
	questions, answers byte // kinds of messages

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
func NewRelay[Q, A any](self int32, net network, questions, answers byte, changes *peers.Notifier, serve func(context.Context, Q) A) *Relay[Q, A] {
	// Serials begin anywhere, so that an answer to an earlier process matches none.
	r := &Relay[Q, A]{questions: questions, answers: answers, self: self, net: net, changes: changes, serve: serve, serial: net.Life(), waiting: make(map[uint64]chan<- A)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	net.Handle(r.questions, r.onQuestion)
	net.Handle(r.answers, r.onAnswer)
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
	r.send(node, r.questions, q)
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

func (r *Relay[Q, A]) send(node int32, kind byte, message any) {
	payload, err := json.Marshal(message)
	if err != nil {
		panic(fmt.Sprintf("BUG: encode a relayed message: %v", err)) // plain numbers and strings
	}
	r.net.Send(node, kind, payload)
}

func (r *Relay[Q, A]) onQuestion(from int32, payload []byte) ([]byte, error) {
	var q Q
	if err := json.Unmarshal(payload, &q); err != nil {
		return nil, fmt.Errorf("question of node %d: %w", from, err)
	}
	r.Go(func(ctx context.Context) {
		a := r.serve(ctx, q)
		envelopeOf(&a).Serial = envelopeOf(&q).Serial
		r.send(from, r.answers, a)
	})
	return nil, nil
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

func (r *Relay[Q, A]) onAnswer(from int32, payload []byte) ([]byte, error) {
	var a A
	if err := json.Unmarshal(payload, &a); err != nil {
		return nil, fmt.Errorf("answer of node %d: %w", from, err)
	}
	if answered := r.take(envelopeOf(&a).Serial); answered != nil {
		answered <- a
	}
	return nil, nil
}
