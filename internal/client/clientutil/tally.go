package clientutil

import (
	"cmp"
	"fmt"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tally finds out whether the responses of several nodes make a whole listing. The zero value has none.
type Tally struct {
	partitions int32
	listed     map[int32]bool
	responded  bool
	untold     bool  // a response had no Coverage: it is from Kafka, a gateway or an earlier release
	failure    error // the first
}

// AddGroups takes a node's response to ListGroups.
func (t *Tally) AddGroups(resp *kmsg.ListGroupsResponse) {
	coverage, known := tagged.GroupCoverage.Get(resp)
	t.add(resp.ErrorCode, coverage, known)
}

// AddTransactions takes a node's response to ListTransactions.
func (t *Tally) AddTransactions(resp *kmsg.ListTransactionsResponse) {
	coverage, known := tagged.TransactionCoverage.Get(resp)
	t.add(resp.ErrorCode, coverage, known)
}

func (t *Tally) add(code int16, coverage tagged.Coverage, known bool) {
	if code == kerr.CoordinatorNotAvailable.Code { // as from a gateway
		t.Fail(fmt.Errorf("the list would be incomplete; see raftsman cluster health: %w", kerr.CoordinatorNotAvailable))
		return
	}
	if code != 0 {
		t.Fail(kerr.ErrorForCode(code))
		return
	}
	t.responded = true
	if !known {
		t.untold = true
		return
	}
	t.partitions = max(t.partitions, coverage.Partitions)
	if t.listed == nil {
		t.listed = make(map[int32]bool)
	}
	for _, index := range coverage.Listed {
		t.listed[index] = true
	}
}

// Fail notes a node that gave no response.
func (t *Tally) Fail(err error) { t.failure = cmp.Or(t.failure, err) }

// Err is nil if the listing is whole. A node's failure does not count if others have listed all partitions. Where
// a node does not tell its Coverage, the listing is taken for whole unless a node has failed.
func (t *Tally) Err() error {
	if !t.responded {
		return cmp.Or(t.failure, error(kerr.CoordinatorNotAvailable))
	}
	if t.untold {
		return t.failure
	}
	missing := t.partitions
	for index := range t.listed {
		if 0 <= index && index < t.partitions {
			missing--
		}
	}
	if missing == 0 {
		return nil
	}
	return cmp.Or(t.failure, error(&IncompleteError{Missing: missing, Partitions: t.partitions}))
}

// IncompleteError says that no node has listed the entries of some partitions.
type IncompleteError struct{ Missing, Partitions int32 }

func (e *IncompleteError) Error() string {
	return fmt.Sprintf("the list would be incomplete, because %d of %d coordinator partitions have no leader that responds; see raftsman cluster health", e.Missing, e.Partitions)
}

// Unwrap makes the error one that may pass.
func (e *IncompleteError) Unwrap() error { return kerr.CoordinatorNotAvailable }
