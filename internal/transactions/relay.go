package transactions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// servePatience is how long a node works on a question before it answers with what it has.
	servePatience = 2 * time.Second
	// askPatience is when a question or its answer counts as lost.
	askPatience = servePatience + time.Second
	// Failed questions are repeated after a pause that doubles, or when a leader changes.
	minPause, maxPause = 5 * time.Millisecond, 250 * time.Millisecond
)

var errNoAnswer = errors.New("the leader of the partition does not answer")

// question is an enlistment, or a marker with its partitions. Either can be repeated.
type question struct {
	Serial     uint64            `json:"serial"`
	Enlist     *Enlistment       `json:"enlist,omitempty"`
	Marker     *partition.Marker `json:"marker,omitempty"`
	Partitions []txn.Partition   `json:"partitions,omitempty"`
}

type answer struct {
	Serial  uint64 `json:"serial"`
	Number  int64  `json:"number,omitempty"`
	Code    int16  `json:"code,omitempty"` // Kafka's
	Message string `json:"message,omitempty"`
	Marked  []int  `json:"marked,omitempty"` // ascending indexes into Partitions
}

func (a *answer) fail(err error) {
	if err == nil {
		return
	}
	a.Code, a.Message = kerr.CoordinatorNotAvailable.Code, err.Error()
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		a.Code = code.Code
	}
}

// err returns the answer if it is a failure.
func (a answer) err() error {
	if a.Code == 0 {
		return nil
	}
	return refusal(a)
}

type refusal answer

func (r refusal) Error() string { return r.Message }
func (r refusal) Unwrap() error { return kerr.ErrorForCode(r.Code) }

// network is the part of raftnet.Net that a relay uses.
type network interface {
	Handle(kind byte, h func(from int32, payload []byte) ([]byte, error))
	Send(node int32, kind byte, payload []byte)
	Life() uint64
}

// relay carries questions and answers as one-way control messages. A call would hold up the
// peer's other control messages during a commit, or queue behind bulk transfers.
type relay struct {
	self    int32
	net     network
	changes *peers.Notifier
	serve   func(context.Context, question) answer
	ctx     context.Context
	cancel  context.CancelFunc
	serving sync.WaitGroup

	mu      sync.Mutex
	serial  uint64
	waiting map[uint64]chan<- answer
}

func newRelay(self int32, net network, changes *peers.Notifier, serve func(context.Context, question) answer) *relay {
	// Serials begin anywhere, so that an answer to an earlier process matches none.
	r := &relay{self: self, net: net, changes: changes, serve: serve, serial: net.Life(), waiting: make(map[uint64]chan<- answer)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	net.Handle(peers.KindTransactionQuestion, r.onQuestion)
	net.Handle(peers.KindTransactionAnswer, r.onAnswer)
	return r
}

func (r *relay) close() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.serving.Wait()
}

// ask gives up when leads reports false, which it is asked after every change of leaders.
func (r *relay) ask(ctx context.Context, node int32, q question, leads func() bool) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	switch node {
	case 0:
		return answer{}, errNoAnswer
	case r.self:
		return r.serve(ctx, q), nil
	}
	answered := make(chan answer, 1)
	r.mu.Lock()
	r.serial++
	q.Serial, r.waiting[r.serial] = r.serial, answered
	r.mu.Unlock()
	defer r.take(q.Serial)
	changed := r.changes.Wait()
	r.send(node, peers.KindTransactionQuestion, q)
	for leads() {
		select {
		case a := <-answered:
			return a, nil
		case <-changed:
			changed = r.changes.Wait()
		case <-ctx.Done():
			return answer{}, errNoAnswer
		}
	}
	return answer{}, errNoAnswer
}

// pause reports false if ctx has ended or the relay is closed.
func (r *relay) pause(ctx context.Context, changed <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	case <-ctx.Done():
	}
	return ctx.Err() == nil && r.ctx.Err() == nil
}

func (r *relay) take(serial uint64) chan<- answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	answered := r.waiting[serial]
	delete(r.waiting, serial)
	return answered
}

func (r *relay) send(node int32, kind byte, message any) {
	payload, err := json.Marshal(message)
	if err != nil {
		panic(fmt.Sprintf("BUG: encode a message about a transaction: %v", err)) // plain numbers and strings
	}
	r.net.Send(node, kind, payload)
}

func (r *relay) onQuestion(from int32, payload []byte) ([]byte, error) {
	var q question
	if err := json.Unmarshal(payload, &q); err != nil {
		return nil, fmt.Errorf("question of node %d about a transaction: %w", from, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() == nil {
		r.serving.Go(func() {
			ctx, cancel := context.WithTimeout(r.ctx, servePatience)
			defer cancel()
			a := r.serve(ctx, q)
			a.Serial = q.Serial
			r.send(from, peers.KindTransactionAnswer, a)
		})
	}
	return nil, nil
}

func (r *relay) onAnswer(from int32, payload []byte) ([]byte, error) {
	var a answer
	if err := json.Unmarshal(payload, &a); err != nil {
		return nil, fmt.Errorf("answer of node %d about a transaction: %w", from, err)
	}
	if answered := r.take(a.Serial); answered != nil {
		answered <- a
	}
	return nil, nil
}
