package kafka

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
)

const minHeldWait = 5 * time.Millisecond

// heldRecords estimates what a session has received and not acknowledged.
//
// A client that fetches ahead, such as franz-go, sends no acknowledgement while its fetch waits. With a
// full window, that fetch and the whole group would wait for exactly those acknowledgements. So a
// session that holds records waits only as long as it has had the latest, which doubles with each fetch.
type heldRecords struct {
	offsets int64
	since   time.Time
}

// limitWait subtracts a request's acknowledgements, and shortens its wait if records remain.
func (h *heldRecords) limitWait(c *ShareCall) {
	for _, acks := range c.Acks {
		for _, a := range acks {
			if !slices.Contains(a.Types, share.Renew) {
				h.offsets -= min(max(a.Last-a.First+1, 0), h.offsets)
			}
		}
	}
	if wait := max(c.arrived.Sub(h.since), minHeldWait); wait > time.Minute { // expired locks are never acknowledged
		h.offsets = 0
	} else if h.offsets > 0 && c.Request.MaxRecords > 0 {
		c.Request.MaxWaitMillis = min(c.Request.MaxWaitMillis, int32(wait.Milliseconds()))
	}
}

// add counts the records of a response.
func (h *heldRecords) add(c *ShareCall) {
	now := time.Now()
	for _, result := range c.results {
		for _, r := range result.Ranges {
			h.offsets, h.since = h.offsets+r.End-r.First, now
		}
	}
}
