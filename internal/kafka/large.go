package kafka

import (
	"context"
	"runtime"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// A gateway decodes and re-encodes every message except for its records, which takes milliseconds for a large one.
// Go's scheduler treats all connections alike. If hundreds had such work, each step of a small request would wait
// for all of them. So large messages wait in a line, and only a few begin in each round of the scheduler.

const (
	largeMessage = 8 << 10 // a Fetch request or a Metadata response of about 300 partitions
	// With two places, an owner that floods still holds one when it frees the other. Other owners then go first.
	largeAtOnce = 2
)

// PaceLarge returns when a gateway may decode a client's message of a size, or when ctx has ended.
func (s *Server) PaceLarge(ctx context.Context, client *fair.Client, size int) {
	if size <= largeMessage {
		return
	}
	place := s.large.Hold(client, nil)
	defer place.Release()
	if place.Wait(ctx, 1) == nil {
		runtime.Gosched() // the other large messages join the line, and the small ones pass
	}
}
