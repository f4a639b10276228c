package transactions

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// veto names a transaction that must not commit.
type veto struct {
	ID     []byte `json:"id"` // need not be UTF-8
	Number int64  `json:"number"`
}

// Veto keeps a transaction from committing, because a switch has refused a part of it. Some clients would
// commit the rest. It does not block. done is called once, with nil when the coordinator has stored the veto
// or the transaction is over.
func (m *Manager) Veto(id string, number int64, done func(error)) {
	started := m.relay.Go(func(ctx context.Context) {
		_, err := m.askCoordinator(ctx, id, question{Veto: &veto{[]byte(id), number}})
		done(err)
	})
	if !started {
		done(kerr.CoordinatorNotAvailable)
	}
}

func (c *Coordinator) veto(ctx context.Context, v veto) error {
	_, err := c.decide(ctx, request{id: string(v.ID), transition: func(e *entry, env txn.Env) (txn.Step, error) {
		return e.Veto(env, v.Number), nil
	}})
	return err
}
