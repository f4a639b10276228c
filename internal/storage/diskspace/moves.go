package diskspace

import (
	"fmt"
	"syscall"
	"time"
)

// New replicas leave a share of a node's capacity to producers (ADR 83). The controller plans with Spare. The
// receiving node enforces a smaller share, so that reports which are rounded and some seconds old pause no move.

const (
	plannedShare, enforcedShare = 8, 10
	// TinyReplica is the size up to which a replica may take from that share.
	TinyReplica = 64 << 10
	// capacityLife saves most callers of Capacity the visit to all partitions.
	capacityLife = 5 * time.Second
)

// Spare returns how many more bytes of replicas may be planned for a node, if those that it has will take
// planned bytes. It is negative if they are too many already.
func Spare(capacity, planned int64) int64 { return capacity - capacity/plannedShare - planned }

// CapacityFor returns the capacity that has a Spare of so many bytes.
func CapacityFor(planned int64) int64 { return planned + planned/(plannedShare-1) }

// AssumedGrowth is what a partition is planned to grow by if nothing better is known.
func AssumedGrowth(bytes int64) int64 { return bytes / 4 }

type capacity struct {
	bytes int64
	at    time.Time
}

// Capacity returns the bytes that the node's replicas take, plus those that they could take before the volume
// is Full. Other files do not count, so it suits a shared volume too. It is some seconds old, and 0 if unknown.
func (l *Ledger) Capacity() int64 {
	if l == nil || l.Stored == nil {
		return 0
	}
	if last := l.capacity.Load(); last != nil && time.Since(last.at) < capacityLife {
		return last.bytes
	}
	stored := l.Stored()
	free, ok := l.free()
	if !ok {
		return 0
	}
	now := &capacity{bytes: stored + max(free-l.Below[Full], 1), at: time.Now()}
	l.capacity.Store(now)
	return now.bytes
}

// AdmitMove returns an ENOSPC if so many more bytes of a new replica, and all that is promised, would reach into
// the producers' share. That is an ErrPromised as long as what has been written leaves that share.
func (l *Ledger) AdmitMove(bytes int64) error {
	keep := l.Capacity() / enforcedShare
	if keep == 0 {
		return nil
	}
	free, ok := l.free()
	room := free - l.Below[Full]
	if !ok || room-l.promised.Load()-bytes >= keep {
		return nil
	}
	cause := ErrPromised
	if room < keep {
		cause = syscall.ENOSPC
	}
	return fmt.Errorf("the move pauses, because it must leave %d of the %d bytes above --min-free-disk to producers: %w", keep, max(room, 0), cause)
}
