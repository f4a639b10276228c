package replication

import (
	"sync"
	"time"
)

// wantedEvery is how often a group takes a snapshot because it was wanted.
const wantedEvery = 10 * time.Second

// wantedEveryTight is the same on a disk that is nearly full.
const wantedEveryTight = time.Second

// wanted is a snapshot that the state machine would like to have taken soon.
type wanted struct {
	mu   sync.Mutex
	want bool
	took bool      // one is being taken because it was wanted
	last time.Time // when one was due
}

// WantSnapshot has a snapshot taken soon, because there are files that only the
// last one still needs. It does not block, and may be called often.
func (g *Group) WantSnapshot() {
	g.wanted.mu.Lock()
	defer g.wanted.mu.Unlock()
	g.wanted.want = true
}

// WantSnapshotNow is WantSnapshot without the pause after the previous snapshot. The caller limits the rate.
func (g *Group) WantSnapshotNow() {
	g.wantSnapshotNext()
	g.host.round.urgent.Add(1)
	g.host.hastenSnapshots()
}

// wantSnapshotNext adds the group to the next round of snapshots, which may be spread over time.
func (g *Group) wantSnapshotNext() {
	g.wanted.mu.Lock()
	defer g.wanted.mu.Unlock()
	g.wanted.want, g.wanted.last = true, time.Time{}
}

// due says whether a snapshot that was wanted is to be taken now. That counts as
// taken.
func (w *wanted) due(now time.Time, pause time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.want || now.Sub(w.last) < pause {
		return false
	}
	w.want, w.took, w.last = false, true, now
	return true
}

// taken notes that one was taken. If nothing came of it, because raft has applied
// nothing since the start, it is wanted still.
func (w *wanted) taken(nothing bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.want = w.want || w.took && nothing
	w.took = false
}

// unfinished reports whether a snapshot is wanted or being taken.
func (w *wanted) unfinished() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.want || w.took
}

func (w *wanted) pending() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.want
}
