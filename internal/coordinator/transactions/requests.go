package transactions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

const (
	// requestPatience is how long a request waits for the previous transaction to complete, or for
	// a hold to end, before its client is asked to repeat it.
	requestPatience = time.Second
	// markerPatience is how long the answer to a decision waits for the markers. With them in
	// place, the client's next read sees its transaction.
	markerPatience = 200 * time.Millisecond
)

// ErrSuperseded refuses an EndTxn of version 1 that may belong to an earlier transaction, because
// the producer has since used a newer connection.
var ErrSuperseded = errors.New("the producer has moved to a newer connection")

// Init answers InitProducerId. caller is txn.Nobody for a new producer.
func (c *Coordinator) Init(ctx context.Context, id string, caller txn.Producer, timeout time.Duration) (txn.Producer, error) {
	if most := c.Config().MaxTimeout; timeout <= 0 || timeout > most {
		return txn.Nobody, fmt.Errorf("%w: it is %v, and transaction.max.timeout.ms allows up to %v", kerr.InvalidTransactionTimeout, timeout, most)
	}
	d, err := c.decide(ctx, request{id: id, transition: func(e *entry, env txn.Env) (txn.Step, error) {
		return e.Init(env, caller, timeout)
	}})
	return d.Producer, err
}

// Add answers AddPartitionsToTxn and AddOffsetsToTxn. Connections are numbered in ascending order.
func (c *Coordinator) Add(ctx context.Context, id string, caller txn.Producer, partitions []txn.Partition, connection int64) error {
	_, err := c.decide(ctx, request{id: id, transition: func(e *entry, env txn.Env) (txn.Step, error) {
		step, err := e.Add(env, caller, partitions)
		if err == nil {
			e.connection = max(e.connection, connection)
		}
		return step, err
	}})
	return err
}

// Enlistment asks whether a producer may write to partitions in its transaction.
type Enlistment struct {
	ID         []byte          `json:"id"` // need not be UTF-8
	Producer   txn.Producer    `json:"producer"`
	Partitions []txn.Partition `json:"partitions"`
	// Add extends the transaction to them, as version 2 does. Without it they must be in it.
	Add bool `json:"add,omitempty"`
}

// Enlist returns the number of the transaction.
func (c *Coordinator) Enlist(ctx context.Context, n Enlistment) (number int64, err error) {
	d, err := c.decide(ctx, request{id: string(n.ID), enlists: true, transition: func(e *entry, env txn.Env) (txn.Step, error) {
		if n.Add {
			return e.Add(env, n.Producer, n.Partitions)
		}
		return e.Verify(n.Producer, n.Partitions)
	}})
	return d.Number, err
}

// Ending is an EndTxn request.
type Ending struct {
	ID         string
	Producer   txn.Producer
	Commit     bool
	Bump       bool // version 2
	Connection int64
}

// End returns the producer of the next transaction.
func (c *Coordinator) End(ctx context.Context, n Ending) (txn.Producer, error) {
	d, err := c.decide(ctx, request{id: n.ID, transition: func(e *entry, env txn.Env) (txn.Step, error) {
		if n.Bump {
			return e.EndAndBump(env, n.Producer, n.Commit)
		}
		step, err := e.End(env, n.Producer, n.Commit)
		if err == nil && n.Connection < e.connection {
			return txn.Step{}, ErrSuperseded
		}
		return step, err
	}})
	if err == nil && d.Preparing() {
		patience := time.NewTimer(markerPatience)
		defer patience.Stop()
		select {
		case <-d.completed:
		case <-patience.C:
		case <-ctx.Done():
		}
	}
	return d.Producer, err
}

// request is a transition of one id.
type request struct {
	id         string
	transition func(*entry, txn.Env) (txn.Step, error)
	enlists    bool // its success needs no confirmation of the term
}

// decision is the result of one attempt at a request.
type decision struct {
	txn.Step
	written   *write          // the last about the id
	completed <-chan struct{} // if it is preparing
	blocked   <-chan struct{} // if not nil, try again when it is closed
}

// decide repeats a transition until it has an answer, and returns when that may be told.
func (c *Coordinator) decide(ctx context.Context, r request) (decision, error) {
	if r.id == "" || len(r.id) > txn.MaxID {
		return decision{}, fmt.Errorf("%w: a transactional id has 1 to %d bytes", kerr.InvalidRequest, txn.MaxID)
	}
	s, err := c.serving(ctx)
	if err != nil {
		return decision{}, err
	}
	var late <-chan time.Time
	for spare := int64(-1); ; {
		d, err := s.attempt(ctx, r, spare)
		switch {
		case errors.Is(err, txn.ErrNeedsID):
			if spare, err = c.NewID(ctx); err != nil {
				return d, fmt.Errorf("%w: %v", kerr.CoordinatorLoadInProgress, err)
			}
		case d.blocked != nil:
			if late == nil {
				late = time.After(requestPatience)
			}
			select {
			case <-d.blocked:
			case <-late:
				return d, kerr.ConcurrentTransactions
			case <-ctx.Done():
				return d, kerr.ConcurrentTransactions
			case <-s.ctx.Done():
				return d, kerr.NotCoordinator
			}
		case err == nil && d.Again:
		case err == nil && (d.Changed || r.enlists):
			return d, s.await(ctx, d.written)
		default:
			if unsure := s.confirm(ctx, d.written); unsure != nil {
				return d, unsure
			}
			return d, err
		}
	}
}

func (s *session) attempt(ctx context.Context, r request, spare int64) (d decision, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil || ctx.Err() != nil { // nothing is decided for a client that has left
		return d, kerr.NotCoordinator
	}
	e := s.ids[r.id]
	if e == nil {
		e = &entry{State: txn.Unknown, written: s.last} // which may be its tombstone
	}
	switch d.Step, err = r.transition(e, s.env(spare)); {
	case errors.Is(err, txn.ErrPreparing):
		d.blocked = e.completed
	case err != nil || !d.Changed:
	case d.Phase == txn.PrepareCommit && len(s.holds) > 0:
		d.blocked = s.someHold().released
	case d.Phase == txn.Ongoing && !s.fits(r.id, d.State):
		err = fmt.Errorf("%w: the transaction has too many partitions for max.message.bytes of %s", kerr.TransactionAbortable, StateTopic)
	default:
		if err = s.admit(ctx, r.id, e.State, d.State); err == nil {
			s.store(r.id, e, d.State)
		}
	}
	d.written, d.completed = e.written, e.completed
	return d, err
}

// fits reports whether the log takes the records of a transaction.
func (s *session) fits(id string, state txn.State) bool {
	size := recordOverhead + len(id) + 4*len(state.Partitions)
	for i, p := range state.Partitions {
		if i == 0 || p.TopicID != state.Partitions[i-1].TopicID {
			size += len(p.Topic) + len(p.TopicID) + 16
		}
	}
	return size <= s.Log.MaxBatch()
}

// Describe returns the state of an id, which is txn.Unknown if it is not stored.
func (c *Coordinator) Describe(ctx context.Context, id string) (txn.State, error) {
	d, err := c.decide(ctx, request{id: id, transition: func(e *entry, _ txn.Env) (txn.Step, error) { return txn.Step{State: e.State}, nil }})
	return d.State, err
}

// List returns the states that match, by id. match must be quick.
func (c *Coordinator) List(ctx context.Context, match func(txn.State) bool) (map[string]txn.State, error) {
	found := make(map[string]txn.State)
	return found, c.each(ctx, func(id string, s txn.State) {
		if match(s) {
			found[id] = s
		}
	})
}

// Summarize is List for a result that may be large.
func (c *Coordinator) Summarize(ctx context.Context, match func(txn.State) bool) (found []txn.Summary, err error) {
	err = c.each(ctx, func(id string, s txn.State) {
		if match(s) {
			found = append(found, txn.Summary{ID: id, ProducerID: s.Producer.ID, Phase: s.Phase})
		}
	})
	return found, err
}

// each visits all ids. What it has shown holds only if it returns nil.
func (c *Coordinator) each(ctx context.Context, visit func(id string, s txn.State)) error {
	s, err := c.serving(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	for id, e := range s.ids {
		visit(id, e.State)
	}
	last := s.last
	s.mu.Unlock()
	return s.confirm(ctx, last)
}
