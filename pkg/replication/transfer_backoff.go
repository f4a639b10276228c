package replication

import (
	"sync"
	"time"
)

const (
	// A node that was to lead and was not elected is tried again after pauses that
	// grow from the one to the other: each try stops proposals for transferPatience.
	minDefeatPause = 2 * time.Second
	maxDefeatPause = time.Minute
	// defeatMemory is how long it is the last choice after its pause.
	defeatMemory = 10 * time.Minute
)

// defeats are the nodes that were to take a leadership over and were not elected,
// as one that others reach and that reaches nobody.
type defeats struct {
	mu sync.Mutex
	of map[int32]defeat
}

type defeat struct {
	pause time.Duration
	again time.Time
}

// note takes in how a transfer to a node has ended. Several that fail at once are one
// defeat.
func (d *defeats) note(node int32, elected bool, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := d.of[node]
	switch {
	case elected:
		delete(d.of, node)
	case now.Before(last.again):
	default:
		if d.of == nil {
			d.of = make(map[int32]defeat)
		}
		if now.Sub(last.again) > defeatMemory {
			last.pause = 0
		}
		pause := min(max(2*last.pause, minDefeatPause), maxDefeatPause)
		d.of[node] = defeat{pause, now.Add(pause)}
	}
}

// judge says whether a node was not elected lately, and whether it is too early to try
// it again.
func (d *defeats) judge(node int32, now time.Time) (lately, early bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, ok := d.of[node]
	return ok && now.Sub(last.again) <= defeatMemory, now.Before(last.again)
}

// Defeated says whether a node was to take a leadership over from this one lately and
// was not elected. While early it is not tried again: Transfer refuses.
func (h *Host) Defeated(node int32) (lately, early bool) { return h.defeats.judge(node, time.Now()) }
