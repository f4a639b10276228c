package proxy

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/pace"
)

// A Produce request keeps its memory while its batches wait for a leader, or at a node. When a smaller owner
// needs that memory, all pending requests of the session end as if their time were over. If only one did, a
// batch that stays could overtake one that the client has to send again.

// flightGrace is how long batches that were sent may still take then.
const flightGrace = 500 * time.Millisecond

var errGaveWay = errors.New("another client needed the request's memory")

// giveWay does not block.
func (ls *lanes) giveWay() {
	if ls.yielding.Swap(true) {
		return
	}
	ls.s.background(func() {
		flying := ls.expire()
		ls.yielding.Store(false)
		if len(flying) == 0 || pace.Sleep(ls.s.ctx, flightGrace) != nil {
			return
		}
		for on := range ls.linksOf(flying) {
			on.fail(errGaveWay)
		}
	})
}

// expire gives up the batches that wait, and returns those that were sent. They will not be sent again.
func (ls *lanes) expire() (flying []*batch) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	now := time.Now()
	for _, l := range slices.Collect(maps.Values(ls.byPart)) {
		for _, b := range slices.Clone(l.queue) {
			b.op.until = now
			if b.state == sent {
				flying = append(flying, b)
			} else {
				ls.settleLocked(b, b.giveUp(kerr.NotLeaderForPartition.Code))
			}
		}
	}
	return flying
}

// linksOf returns the links on which some of the batches are still unanswered. It expires what has arrived
// behind those, which the end of a link would otherwise send ahead of them.
func (ls *lanes) linksOf(batches []*batch) map[*link]bool {
	links := make(map[*link]bool)
	ls.mu.Lock()
	for _, b := range batches {
		if b.state == sent {
			links[b.link] = true
		}
	}
	ls.mu.Unlock()
	if len(links) > 0 {
		ls.expire()
	}
	return links
}
