package history

// Kinds of operations of a share Group, which begins at the log start and has a dead-letter topic.
const (
	// Acquire fetches from some partitions of Topic; at the end, Acquired. It is Via Isolated on a
	// topic of transactions.
	Acquire Kind = "share-fetch"
	// Acknowledge sends Acks for a partition.
	Acknowledge Kind = "share-acknowledge"
	// DeadLetter notes that the dead-letter topic has a letter for Offset.
	DeadLetter Kind = "dead-letter"
	// Drained notes that the group has reached a partition's end, and all its dead letters are noted.
	Drained Kind = "share-drained"
)

// Isolated marks the fetches of a share group with read_committed.
const Isolated Via = "read-committed"

// Acks are the offsets in an Acknowledge, by type.
type Acks struct {
	Accept  []int64 `json:"accept,omitempty"`
	Release []int64 `json:"release,omitempty"`
	Reject  []int64 `json:"reject,omitempty"`
	Renew   []int64 `json:"renew,omitempty"`
}
