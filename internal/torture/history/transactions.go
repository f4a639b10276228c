package history

// Kinds of operations on the topics of transactions, which no Produce or Read touches.
const (
	// Init gives the client's transactional id to its instance N, which fences those before.
	Init Kind = "init-producer"
	// Transact lasts as long as a transaction of instance N. It ends OK if its commit is
	// acknowledged, and Failed if it cannot commit any more. Its id is the Txn of other operations.
	Transact Kind = "transaction"
	// Write appends Count records in Txn, numbered from N; at the end, Offset. In a compacted
	// topic their keys are numbered from Key, which is above 0. Source has their inputs, if any.
	Write Kind = "write"
	// Offer adds Offset for Group to Txn. A group's offsets in committed transactions ascend.
	Offer Kind = "write-offset"
	// Decide notes that the client is about to ask for the commit of Txn. It does so only when all
	// writes are acknowledged.
	Decide Kind = "ask-commit"
	// Late notes that a delayed request of protocol version 1 may change what becomes of Txn.
	Late Kind = "late-request"
	// ReadCommitted reads from Offset with read_committed. At the end: Runs, the next Offset,
	// Stable and High. The last one Via Final is made when no transaction should be open.
	ReadCommitted Kind = "read-committed"
	// StableOffset asks for the stable offset of Group: Offset, and the Txn that its metadata
	// names. With Out a transaction was still open. Via may be Final.
	StableOffset Kind = "stable-offset"
)

// Source is the records that a Write was made from, one for each of its own.
type Source struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Offsets   []int64 `json:"offsets"`
}

// MaxTxnRecords bounds a transaction. Its records are numbered from its id times MaxTxnRecords.
const MaxTxnRecords = 1000
