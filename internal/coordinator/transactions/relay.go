package transactions

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/statelog"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

var (
	requestNotice  = peercall.JSONNotice[question](peercall.KindTransactionRequest)
	responseNotice = peercall.JSONNotice[answer](peercall.KindTransactionResponse)
)

// question is an enlistment, a marker with its partitions, a part of a switch, or a search. Each can be repeated.
type question struct {
	statelog.Envelope
	Enlist     *Enlistment       `json:"enlist,omitempty"`
	Marker     *partition.Marker `json:"marker,omitempty"`
	Partitions []txn.Partition   `json:"partitions,omitempty"`

	// These need featurelevel.Switches.
	Seal  *sealing                `json:"seal,omitempty"`
	Abort []partition.Transaction `json:"abort,omitempty"`
	Veto  *veto                   `json:"veto,omitempty"`

	Search *search `json:"search,omitempty"` // needs featurelevel.Evidence
}

type answer struct {
	statelog.Envelope
	Number  int64  `json:"number,omitempty"`
	Code    int16  `json:"code,omitempty"` // Kafka's
	Message string `json:"message,omitempty"`
	Marked  []int  `json:"marked,omitempty"` // ascending indexes into Partitions

	Open []partition.Transaction `json:"open,omitempty"` // see sealing and search
	Term uint64                  `json:"term,omitempty"` // of the coordinator that has searched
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
