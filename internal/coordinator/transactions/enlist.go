package transactions

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/statelog"
)

// Enlist asks the id's coordinator, wherever it is, for the number of the transaction. It follows
// the coordinator until ctx ends, and then fails with COORDINATOR_NOT_AVAILABLE.
func (m *Manager) Enlist(ctx context.Context, n Enlistment) (number int64, err error) {
	return m.askCoordinator(ctx, string(n.ID), question{Enlist: &n})
}

func (m *Manager) askCoordinator(ctx context.Context, transactionalID string, q question) (number int64, err error) {
	last := statelog.ErrNoAnswer
	for pause := statelog.MinPause; ; pause = min(2*pause, statelog.MaxPause) {
		changed := m.Changes.Wait()
		if id, ok := PartitionOf(m.Store.View(), transactionalID); ok {
			node := m.Groups.Leader(id)
			a, err := m.relay.Ask(ctx, node, q, func() bool { return m.Groups.Leader(id) == node })
			if err == nil {
				if err = a.err(); err == nil || !kerr.IsRetriable(err) && a.Code != kerr.ConcurrentTransactions.Code {
					return a.Number, err
				}
			}
			last = err
		} else if m.Store.Connected() && pause == statelog.MaxPause {
			return 0, kerr.InvalidProducerIDMapping // no id was ever initialized
		}
		if !m.relay.Pause(ctx, changed, pause) {
			return 0, fmt.Errorf("%w: %v", kerr.CoordinatorNotAvailable, last)
		}
	}
}
