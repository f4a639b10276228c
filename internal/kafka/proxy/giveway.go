package proxy

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A Produce request keeps its memory while its batches wait for a leader. When a smaller owner needs that memory,
// all waiting batches of the session are refused as if their time were over. If only one were, a batch that stays
// could overtake one that the client has to send again.
//
// Two kinds of batch never give way: one that was sent, because the client's retry would store it twice, and one
// with acks=0, because nobody retries it.

// offerLocked lets the requests give way whose batches wait in a lane.
func (ls *lanes) offerLocked(l *lane) {
	for _, b := range l.queue {
		if op := b.op; b.state != sent && op.req.Acks != 0 && !op.offered {
			op.offered = true
			op.call.Waits(ls.giveWay)
		}
	}
}

// withdraw takes back what offerLocked did. The caller holds lanes.mu.
func (op *produceOp) withdraw() {
	if op.offered {
		op.offered = false
		op.call.Works()
	}
}

// giveWay does not block.
func (ls *lanes) giveWay() {
	if !ls.yielding.Swap(true) {
		ls.s.background(ls.expire)
	}
}

// expire gives up the batches that wait. Those that were sent will not be sent again.
func (ls *lanes) expire() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.yielding.Store(false)
	now := time.Now()
	for _, l := range slices.Collect(maps.Values(ls.byPart)) {
		for _, b := range slices.Clone(l.queue) {
			if b.op.req.Acks == 0 {
				continue
			}
			b.op.until = now
			b.op.withdraw()
			if b.state != sent {
				ls.settleLocked(b, b.giveUp(kerr.NotLeaderForPartition.Code))
			}
		}
	}
}
