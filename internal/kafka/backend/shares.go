package backend

import (
	"time"

	"github.com/raftsman/raftsman/internal/delivery"
	"github.com/raftsman/raftsman/internal/model/share"
)

// Shares delivers records to share groups. The first four methods are those of [delivery.Service], for
// the partitions of a [Node] and with Kafka's error codes.
type Shares interface {
	Begin(p Partition, group string) (begun bool, err error)
	Acquire(p Partition, f delivery.Fetch) (delivery.Acquired, error)
	Acknowledge(p Partition, group, member string, acks []share.Ack) (wait func() error)
	Release(group, member string)

	LockDuration(group string) time.Duration
	// MaxSessions is group.share.max.share.sessions.
	MaxSessions() int
}
