package transactions

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/limits/budget"
)

const (
	// Estimated bytes of memory, without names.
	idBytes        = 512
	partitionBytes = 128
	// idCopies counts an id also for the responses that list all ids.
	idCopies = 4
	// smallTransaction is how many partitions a transaction may have with budget.Routine.
	smallTransaction = 64
)

// sizeOf estimates the memory of a transactional id.
func sizeOf(id string, state txn.State) int64 {
	if !state.Known() {
		return 0
	}
	n := idBytes + idCopies*len(id)
	for _, p := range state.Partitions {
		n += partitionBytes + len(p.Topic)
	}
	return int64(n)
}

// admit refuses a change of state that the budget has no room for. Only a new id counts for its
// creator, because a transaction's partitions come and go.
func (s *session) admit(ctx context.Context, id string, from, to txn.State) error {
	priority := budget.Routine
	var by budget.Creator
	if !from.Known() {
		by = budget.CreatorOf(ctx)
		priority = budget.Creation
	} else if len(to.Partitions) > smallTransaction {
		priority = budget.Growth
	}
	if err := s.Budget.AdmitFor(by, sizeOf(id, to)-sizeOf(id, from), priority); err != nil {
		return fmt.Errorf("%w: %w", kerr.PolicyViolation, err)
	}
	return nil
}

// count has the budget and the metrics follow a change of state.
func (s *session) count(id string, from, to txn.State) {
	s.Budget.Add(sizeOf(id, to) - sizeOf(id, from))
	s.Metrics.count(from, to)
}
