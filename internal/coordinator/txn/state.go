// Package txn has the state of a transactional id and its transitions, as pure functions.
// internal/coordinator/transactions runs them on the log.
//
//	           add                 commit                   markers written
//	Empty ─────────────► Ongoing ─────────► PrepareCommit ─────────────────► CompleteCommit
//	Complete…               │
//	                        └─────────────► PrepareAbort ──────────────────► CompleteAbort
//	                abort, timeout or a new producer
//
// A timeout and a new producer bump the epoch, and so does every end in version 2 of the
// protocol (KIP-890). An exhausted epoch gets a new producer id only when it would be told to a
// client, after the markers, so that a transaction never has two ids.
package txn

import (
	"cmp"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Phase is Kafka's state of a transaction.
type Phase = kmsg.TransactionState

// The phases that are stored.
const (
	Empty          = kmsg.TransactionStateEmpty
	Ongoing        = kmsg.TransactionStateOngoing
	PrepareCommit  = kmsg.TransactionStatePrepareCommit
	PrepareAbort   = kmsg.TransactionStatePrepareAbort
	CompleteCommit = kmsg.TransactionStateCompleteCommit
	CompleteAbort  = kmsg.TransactionStateCompleteAbort
)

// Producer is a producer id with an epoch.
type Producer struct {
	ID    int64 `json:"id"`
	Epoch int16 `json:"epoch"`
}

// Nobody is the absent Producer.
var Nobody = Producer{-1, -1}

// maxEpoch is the highest that a client gets. The one above it is for markers.
const maxEpoch = math.MaxInt16 - 1

// Partition is one that a transaction writes to. The topic's id keeps markers from a later topic
// of the same name.
type Partition struct {
	Topic   string `json:"topic"`
	TopicID string `json:"topic_id"`
	Index   int32  `json:"partition"`
}

func (p Partition) compare(q Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, q.Topic), cmp.Compare(p.TopicID, q.TopicID), cmp.Compare(p.Index, q.Index))
}

// Summary is what a listing shows of a transactional id. It is small, because a listing can have them all.
type Summary struct {
	ID         string
	ProducerID int64
	Phase      Phase
}

// State is all that is stored about a transactional id. Transitions return a new one, and never
// change Partitions in place.
type State struct {
	Producer Producer
	// Last is what the present holder of the id was before, as long as it may not have heard of
	// Producer. A request with it is a retry, not a fenced producer's.
	Last       Producer
	Timeout    time.Duration
	Phase      Phase
	Number     int64       // of the latest transaction; it ascends
	Partitions []Partition // ordered
	Started    int64       // ms; -1 before the first transaction
	Updated    int64       // ms
	InitTerm   uint64      // the coordinator's term at the last Init; 0 if the record does not say
	Vetoed     bool        // the latest transaction can only abort
}

// Unknown is the state of an id that is not stored.
var Unknown = State{Producer: Nobody, Last: Nobody, Started: -1}

// Known reports whether the id is stored.
func (s State) Known() bool { return s.Producer.ID >= 0 }

// Preparing reports whether the transaction is decided, and markers may be missing.
func (s State) Preparing() bool { return s.Phase == PrepareCommit || s.Phase == PrepareAbort }

// Active reports whether a transaction has begun and is not complete.
func (s State) Active() bool { return s.Phase == Ongoing || s.Preparing() }

// Commits reports whether the latest transaction is decided to commit.
func (s State) Commits() bool { return s.Phase == PrepareCommit || s.Phase == CompleteCommit }

// Exhausted reports whether Producer must not be told to a client.
func (s State) Exhausted() bool { return s.Producer.Epoch > maxEpoch }

// Deadline is when an ongoing transaction times out.
func (s State) Deadline() time.Time { return time.UnixMilli(s.Started).Add(s.Timeout) }
