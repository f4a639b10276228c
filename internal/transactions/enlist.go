package transactions

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Enlist asks the id's coordinator, wherever it is, for the number of the transaction. It follows
// the coordinator until ctx ends, and then fails with COORDINATOR_NOT_AVAILABLE.
func (m *Manager) Enlist(ctx context.Context, n Enlistment) (number int64, err error) {
	last := errNoAnswer
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		changed := m.Changes.Wait()
		if id, ok := PartitionOf(m.Store.View(), string(n.ID)); ok {
			node := m.leader(id)
			a, err := m.relay.ask(ctx, node, question{Enlist: &n}, func() bool { return m.leader(id) == node })
			if err == nil {
				if err = a.err(); err == nil || !kerr.IsRetriable(err) && a.Code != kerr.ConcurrentTransactions.Code {
					return a.Number, err
				}
			}
			last = err
		} else if m.Store.Connected() && pause == maxPause {
			return 0, kerr.InvalidProducerIDMapping // no id was ever initialized
		}
		if !m.relay.pause(ctx, changed, pause) {
			return 0, fmt.Errorf("%w: %v", kerr.CoordinatorNotAvailable, last)
		}
	}
}
