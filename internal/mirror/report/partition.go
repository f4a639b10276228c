// Package report has the JSON documents that describe mirrors to operators.
package report

// State is the condition of a mirrored partition.
type State string

// The values of State.
const (
	Copying  State = "copying"
	Starting State = "starting" // a leader is checking its log against the source
	Stalled  State = "stalled"  // copying fails, and is retried
	Paused   State = "paused"
	Halted   State = "halted" // copying could diverge from the source, so an operator must act
	Promoted State = "promoted"
	Sealed   State = "sealed" // a switch has stopped writes; the end is final once no transaction is open
)

// Partition is the progress of one mirrored partition, as its leader knows it.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	State     State  `json:"state"`
	Reason    string `json:"reason,omitempty"` // why it is stalled or halted
	// Remedy says what ends a halt.
	Remedy string `json:"remedy,omitempty"`
	// Generation is the one that the partition's log has reached; see cluster.TopicMirror.
	Generation int64 `json:"generation,omitempty"`
	// Refusing says that the leader knows of no promotion, and gives producers an error that they do not retry.
	// A status has it only once the topic's promotion has begun.
	Refusing bool `json:"refusing,omitempty"`

	Start int64 `json:"start"`
	End   int64 `json:"end"`             // the offset after the last one that was copied
	Bytes int64 `json:"bytes,omitempty"` // as retention.bytes counts them
	// WasCompacted says that the copy was compacted under an earlier cleanup.policy.
	WasCompacted bool `json:"was_compacted,omitempty"`
	// Compacted says that compaction has run on the copy, under whichever settings.
	Compacted bool `json:"compacted,omitempty"`
	// SourceStart is the source's log start in its last response to this leader.
	SourceStart int64 `json:"source_start,omitempty"`
	// SourceEnd is the highest end that the source was seen to have, or null before the first contact.
	SourceEnd *int64 `json:"source_end"`
	// Lag is the number of offsets to copy. It is null unless the source has just responded, and the
	// local log was checked against it.
	Lag *int64 `json:"lag"`
	// LagSeconds is the time since the partition last had all of the source's records, or since its
	// first copy began. It is null with Lag.
	LagSeconds *float64 `json:"lag_seconds"`
	Synced     bool     `json:"synced"` // the first copy is complete

	Missed              int64 `json:"missed,omitempty"` // offsets that the source removed before they were copied
	OpenTransactions    int   `json:"open_transactions,omitempty"`
	AbortedTransactions int   `json:"aborted_transactions,omitempty"` // by the promotion
	// Aborted lists the earliest of those transactions, and FirstAborted is where the first begins. The source
	// may have committed them. Both are missing if an earlier release has promoted the partition.
	Aborted      []AbortedTransaction `json:"aborted,omitempty"`
	FirstAborted *int64               `json:"first_aborted,omitempty"`
	// DivergedAt is set if a reversed partition has halted. It is the first offset that only this cluster may have.
	DivergedAt *int64 `json:"diverged_at,omitempty"`
}

// An AbortedTransaction was open in a partition at its promotion.
type AbortedTransaction struct {
	ProducerID  int64 `json:"producer_id"`
	FirstOffset int64 `json:"first_offset"`
}
