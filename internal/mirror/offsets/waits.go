package offsets

import (
	"time"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

const (
	// excuseAfter is how long offsets wait for a first copy or an offline partition. Most end sooner.
	excuseAfter = 10 * time.Second
	// maxStep is the most that one round adds to that wait, because nothing is observed between rounds.
	maxStep = excuseAfter / 2
)

// A watch is what earlier rounds have seen of a running partition.
type watch struct {
	topicID  string // the local one
	end      int64  // the last that the source reported, or unknown
	verified int64  // the local end when it was last checked against the source, or unknown

	synced        bool // its first copy is complete
	first         bool // its first copy is under way
	grown         bool // it was added to a topic that was complete, so it has no history to copy
	transactional bool
	excusable     time.Duration // for how long it has been
}

// waits decides which partitions the offsets need not wait for.
type waits struct {
	partitions map[partition]watch
	last       time.Time
	// following says that some group has an offset here. Until then no offset ages by waiting, so the
	// first copy of a partition with transactions is never excused.
	following bool
}

// update sets r.excused and r.copied.
func (ws *waits) update(r *round, now time.Time) {
	step, old := min(now.Sub(ws.last).Abs(), maxStep), ws.partitions
	ws.last, ws.partitions = now, make(map[partition]watch, len(r.running))
	r.excused, r.copied = map[partition]string{}, make(map[partition]int64, len(r.running))
	for p := range r.running {
		t := r.view.Topics.Get(p.topic)
		w, known := old[p]
		if known = known && w.topicID == t.ID; !known {
			sibling := old[partition{p.topic, 0}]
			w = watch{topicID: t.ID, end: unknown, verified: unknown, grown: sibling.topicID == t.ID && sibling.synced}
		}
		w.observe(r, p)
		excuse := w.excuse(r, p, ws.following)
		if w.excusable += step; excuse == "" || !known {
			w.excusable = 0
		}
		if w.excusable >= excuseAfter {
			r.excused[p] = excuse
		}
		switch local, led := r.local[p]; {
		case local.State == report.Copying, r.excused[p] == isOffline:
			r.copied[p] = local.End
		case w.end != unknown && w.verified == w.end && (!led || local.State == report.Stalled && local.End == w.end):
			r.copied[p] = w.end
		}
		ws.partitions[p] = w
	}
}

func (w *watch) observe(r *round, p partition) {
	if end := r.running[p].final; end != unknown {
		w.end = end
	}
	if local, led := r.local[p]; led {
		w.synced, w.first, w.grown = local.Synced, !local.Synced && !w.grown, !local.Synced && w.grown
		if local.State == report.Copying {
			w.verified = local.End
		}
	}
	w.transactional = w.transactional || r.transactional[p]
}

const isOffline = "is offline at the source, and copied up to its last known end"

// excuse says why offsets should stop waiting for a partition if this lasts, or is "".
func (w *watch) excuse(r *round, p partition, following bool) string {
	switch local := r.local[p]; {
	case p.index >= r.view.Topics.Get(p.topic).Partitions:
		return "is not created here yet"
	case w.first && (following || !w.transactional):
		return "is in its first copy"
	// A partition that only this cluster cannot reach may still take records. An open transaction may have committed.
	case r.leaders[p] < 0 && local.SourceEnd != nil && local.End >= max(*local.SourceEnd, w.end) && local.OpenTransactions == 0:
		return isOffline
	}
	return ""
}
