package backend

import "errors"

// ErrPending says that the batches are being downloaded from tiered storage. A Watch of the Offsets that
// come with it tells when to read again. Clients never see it.
var ErrPending = errors.New("the records are being downloaded")

// FetchPartition is what Fetch asks of a [Partition].
type FetchPartition interface {
	// Read returns whole batches from the one that holds r.Offset on, none at or
	// above the high watermark. There the data is nil
	// or empty. Errors: OFFSET_OUT_OF_RANGE, NOT_LEADER_OR_FOLLOWER,
	// KAFKA_STORAGE_ERROR, ErrPending; Offsets is valid with OFFSET_OUT_OF_RANGE too.
	Read(r Reading) (Data, Offsets, error)

	// Watch has w rung, once, when the offsets or the leadership are others than
	// were seen, at once if they are already, or when the replica closes. Unwatch
	// ends that; w may be rung once more while it runs.
	Watch(w Watcher, seen Offsets, leading bool)
	Unwatch(w Watcher)
}

// Reading is one read of a partition.
type Reading struct {
	Offset   int64
	MaxBytes int
	MinOne   bool // at least one batch if there is any, however large
	// Room, if set, is asked before MinOne loads a batch that is larger than MaxBytes. If it says no, there is no data.
	Room func(size int) bool
	// Committed stops at the last stable offset (read_committed).
	Committed bool
	// Follower reads from a follower, for a consumer that the leader has sent
	// here (KIP-392). The high watermark is the follower's own: what is above it
	// may exist and is OFFSET_NOT_AVAILABLE, which is worth waiting for. It fails
	// with NOT_LEADER_OR_FOLLOWER when the replica has lost its leader or is not
	// in sync.
	Follower bool
}

// Watcher is told that something has changed. Ring is called with locks held:
// it neither blocks nor calls back.
type Watcher interface{ Ring() }
