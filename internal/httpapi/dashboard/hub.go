package dashboard

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/trend"
)

const (
	maxWatchers = 64
	behind      = 4   // messages that a watcher may leave lying
	maxPoints   = 900 // of a second each; older ones are thinned out
	// linger is how long after the last one has left messages are made: a page that
	// is loaded again, or a program that asks each second, finds what was measured.
	linger = 5 * time.Second
)

// watcher is one who gets messages. It owns taking them from c.
type watcher struct {
	c     chan []byte
	whole bool // the next message has to be the whole state; guarded by hub.mu

	// filter reduces a state to what the watcher may see; nil: all of it. Such a watcher gets
	// messages of its own, from last, which hub.mu guards.
	filter func(items) items
	last   items
}

// see returns the watcher's share of a state.
func (w *watcher) see(state items) items {
	if w.filter == nil {
		return state
	}
	w.last = w.filter(state)
	return w.last
}

// hub hands messages to those who watch.
type hub struct {
	wake chan struct{}
	done chan struct{} // closed by close

	mu       sync.Mutex
	closed   bool
	watchers map[*watcher]struct{}
	left     time.Time // when one left last
	last     items     // nil before the first
	made     message   // the last one, without what it brought
	madeAt   time.Time
	points   []Point // the oldest first
	drawn    int     // how many of the last points are in no message yet
}

// join adds a watcher, who gets the last state if that is of now, else the next;
// nil: the node stops.
func (h *hub) join(filter func(items) items) *watcher {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	w := &watcher{c: make(chan []byte, behind), whole: true, filter: filter}
	h.watchers[w] = struct{}{}
	if age := time.Since(h.madeAt); h.last != nil && age < time.Duration(h.made.Within)*time.Millisecond {
		m := h.made
		m.Reset, m.Age, m.Set, m.Points = true, age.Milliseconds(), whole(w.see(h.last)), h.points[:len(h.points)-h.drawn]
		w.c <- encode(m)
		w.whole = false
	}
	select {
	case h.wake <- struct{}{}:
	default:
	}
	return w
}

func (h *hub) leave(w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.watchers, w)
	h.left = time.Now()
}

// watched says whether somebody watches, or did just now.
func (h *hub) watched() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.watchers) > 0 || !h.left.IsZero() && time.Since(h.left) < linger
}

// awaited waits until somebody watches; false when ctx has ended.
func (h *hub) awaited(ctx context.Context) bool {
	for !h.watched() {
		select {
		case <-ctx.Done():
			return false
		case <-h.wake:
		}
	}
	return ctx.Err() == nil
}

func (h *hub) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed {
		h.closed = true
		close(h.done)
	}
}

// redraw replaces the lines, if there are any to replace them.
func (h *hub) redraw(points []Point) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(points) == 0 {
		return
	}
	h.points, h.drawn = points, 0
	for w := range h.watchers {
		w.whole = true
	}
}

// draw adds a point to the lines.
func (h *hub) draw(p Point) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.points = append(h.points, p)
	if i := len(h.points) - 1 - maxPoints; i > 0 {
		if gap := h.points[i].At - h.points[i-1].At; gap < hourEvery.Milliseconds() {
			h.points = slices.Delete(h.points, i, i+1)
		} else {
			h.points[i].Step = hourEvery.Milliseconds()
		}
	}
	h.points = slices.DeleteFunc(h.points, func(old Point) bool { return p.At-old.At > trend.Span.Milliseconds() || old.At > p.At })
	h.drawn = min(h.drawn+1, len(h.points))
}

// tell sends a state to all who watch: what has changed, or all of it to those who
// are new or were behind. began is when the making of it began.
func (h *hub) tell(now items, at time.Time, page string, began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.made = message{Seq: h.made.Seq + 1, Now: at.UnixMilli(), Within: within(time.Since(began)).Milliseconds(), Page: page}
	h.madeAt = time.Now()
	changes := h.made
	changes.Set, changes.Del = diff(h.last, now)
	changes.Points = h.points[len(h.points)-h.drawn:]
	h.last, h.drawn = now, 0
	all := func(w *watcher) []byte {
		m := h.made
		m.Reset, m.Set, m.Points = true, whole(w.see(now)), h.points
		return encode(m)
	}
	// Those who see everything share their messages, which are made when the first one wants them.
	sharedAll := sync.OnceValue(func() []byte { return all(new(watcher)) })
	sharedDelta := sync.OnceValue(func() []byte { return encode(changes) })
	for w := range h.watchers {
		reset := w.whole || len(w.c) == cap(w.c)
		for reset && len(w.c) > 0 { // nobody else sends: there is room then
			select {
			case <-w.c:
			default:
			}
		}
		switch w.whole = false; {
		case reset && w.filter == nil:
			w.c <- sharedAll()
		case reset:
			w.c <- all(w)
		case w.filter == nil:
			w.c <- sharedDelta()
		default:
			own, before := changes, w.last
			own.Set, own.Del = diff(before, w.see(now))
			w.c <- encode(own)
		}
	}
}

func encode(m message) []byte {
	body, err := json.Marshal(m)
	if err != nil { // plain structs: can't be
		panic("BUG: dashboard: encode a message: " + err.Error())
	}
	return body
}
