package clientutil

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// tagCoverage is an empty field of a ListGroups or ListTransactions request. In the response it is the node's
// Coverage as 32-bit numbers: Partitions, and then Listed.
const tagCoverage = 10006

// Coverage says which part of all groups or transactional ids a node has listed. Each belongs to a partition of an
// internal topic, and a node lists those of the partitions that it leads.
type Coverage struct {
	Partitions int32   // of the internal topic; 0 while it does not exist
	Listed     []int32 // the partitions whose entries are in the response
}

// AskForCoverage makes the response to a request with these tags have its Coverage.
func AskForCoverage(request *kmsg.Tags) { request.Set(tagCoverage, nil) }

// Tell responds to AskForCoverage, if that has marked the request.
func (c Coverage) Tell(request, response *kmsg.Tags) {
	if !hasTag(request, tagCoverage) {
		return
	}
	encoded := binary.BigEndian.AppendUint32(nil, uint32(c.Partitions))
	for _, index := range c.Listed {
		encoded = binary.BigEndian.AppendUint32(encoded, uint32(index))
	}
	response.Set(tagCoverage, encoded)
}

// Tally finds out whether the responses of several nodes make a whole listing. The zero value has none.
type Tally struct {
	partitions int32
	listed     map[int32]bool
	responded  bool
	untold     bool  // a response had no Coverage: it is from Kafka, a gateway or an earlier release
	failure    error // the first
}

// Add takes a response's error code and tags.
func (t *Tally) Add(code int16, response *kmsg.Tags) {
	if code == kerr.CoordinatorNotAvailable.Code { // as from a gateway
		t.Fail(fmt.Errorf("the list would be incomplete; see raftsman cluster health: %w", kerr.CoordinatorNotAvailable))
		return
	}
	if code != 0 {
		t.Fail(kerr.ErrorForCode(code))
		return
	}
	t.responded = true
	encoded, _ := tagValue(response, tagCoverage)
	if len(encoded) == 0 || len(encoded)%4 != 0 {
		t.untold = true
		return
	}
	t.partitions = max(t.partitions, int32(binary.BigEndian.Uint32(encoded)))
	if t.listed == nil {
		t.listed = make(map[int32]bool)
	}
	for rest := encoded[4:]; len(rest) > 0; rest = rest[4:] {
		t.listed[int32(binary.BigEndian.Uint32(rest))] = true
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
