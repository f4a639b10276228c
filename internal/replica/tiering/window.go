package tiering

import (
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const (
	minWindow = remote.ChunkBytes
	// quickDownload is a duration that never makes the window smaller.
	quickDownload = 2 * time.Second
	// minPatience is the least time without a finished download after which the window doubles.
	minPatience = 5 * time.Second
	// windowLife is how long an unused window is kept.
	windowLife = time.Hour
)

// A window bounds the bytes that are downloaded at once. Downloads that share a narrow link all finish late,
// and in turns the first finishes early. So the window grows only while downloads take about as long as one
// does alone. That also lets it grow for a store that is distant, and not narrow. The zero value is ready for use.
type window struct {
	limit, running int64
	full           bool          // the last download that asked had to wait
	alone          time.Duration // what a download took under minWindow
	movedAt        time.Time     // when a download last finished, or the limit was last set without one
}

// A turn is a download's share of the window.
type turn struct {
	bytes int64
	began time.Time
	alone bool // it began in a minimal window
}

// hasRoom reports whether a download may start now.
func (w *window) hasRoom(bytes int64, now time.Time) bool {
	hanging := now.Sub(w.movedAt) >= max(minPatience, 3*w.alone)
	w.full = w.running > 0 && w.running+bytes > w.limit
	if w.full && hanging { // those downloads must not stop the others
		w.limit = 2*w.running + bytes
		w.movedAt = now
		w.full = false
	}
	return !w.full
}

// start gives a download its turn. finish must follow.
func (w *window) start(bytes int64, now time.Time) turn {
	if w.running == 0 {
		if now.Sub(w.movedAt) >= windowLife {
			*w = window{limit: minWindow}
		}
		w.movedAt = now
	}
	w.running += bytes
	return turn{bytes: bytes, began: now, alone: w.limit == minWindow && !w.isExceeded()}
}

// finish ends a turn. A failure says nothing about the link.
func (w *window) finish(t turn, failed bool, now time.Time) {
	wasAlone := t.alone && !w.isExceeded()
	w.running -= t.bytes
	if failed {
		return
	}
	w.movedAt = now
	took := now.Sub(t.began)
	if wasAlone {
		// A stall would keep the window from shrinking, so a long time counts only when it repeats.
		credible := max(minPatience, w.alone*3/2)
		w.alone = min(took, credible, slowDownload)
	}
	switch {
	case took > max(quickDownload, w.alone*3/2):
		w.limit = max(w.limit-t.bytes, minWindow)
	case w.full && took <= max(quickDownload, w.alone*5/4):
		w.limit += t.bytes
	}
}

// isExceeded reports whether downloads have started without room, as those of searches do.
func (w *window) isExceeded() bool { return w.running > w.limit }
