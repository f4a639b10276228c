package copier

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// freshFor is how long a response of the source determines the lag.
	freshFor = 10 * time.Second
	// haltAfter is how long an obstacle must last before it is reported as a halt. A broker's metadata
	// can be behind for a moment.
	haltAfter = 3 * time.Second
	// maxSkew is how far a time of catching up may be in the future, because leaders' clocks differ.
	maxSkew = time.Minute
)

// An obstacle halts a partition for as long as it lasts. Unlike a divergence, it is found again at
// each attempt, so it is not replicated.
type obstacle struct {
	error
	cause cause
}

func obstaclef(c cause, format string, args ...any) error {
	return obstacle{fmt.Errorf(format, args...), c}
}

func isObstacle(err error) bool { return errors.As(err, new(obstacle)) }

// A recordsError concerns the next records. Only their commit shows that it is over, while any
// response ends other problems.
type recordsError struct{ error }

func (e recordsError) Unwrap() error { return e.error }

// identity is a local partition in one leader epoch, with its origin.
type identity struct {
	mirror                     partition.Mirror
	epoch                      int32
	topic                      string
	index                      int32
	sourceCluster, sourceTopic string
	generation                 int64 // the later of the topic's and the log's
}

// progress is what a leader knows about a mirrored partition beyond its replicated state.
type progress struct {
	identity
	now func() time.Time

	mu       sync.Mutex
	position partition.SourcePosition
	// The partition will have caught up with the time goalAt once it reaches the offset goal.
	goal, goalAt int64
	start, end   int64     // of the source's log in the last response; the end can fall
	responded    bool      // the source has responded since the last problem
	problem      error     // why copying fails
	since        time.Time // of the last response, or the first problem of this kind
}

// fail records why the partition is not being copied.
func (p *progress) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.problem == nil || isObstacle(err) != isObstacle(p.problem) {
		p.since = time.Now()
	}
	p.problem, p.responded = err, false
}

// advanced records that records were committed.
func (p *progress) advanced() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.problem = nil
}

// corrected moves a time of catching up from the future as far into the past. The true time is unknown. This
// way a small correction of the clock halts nothing, and after a large one no gap passes until the copy is current.
func corrected(s partition.SourcePosition, now int64) partition.SourcePosition {
	if ahead := s.CaughtUp - now; ahead > maxSkew.Milliseconds() {
		s.CaughtUp = max(now-ahead, 1)
	}
	return s
}

// observe records the source's log as of a time in Unix ms, and returns the resulting position.
func (p *progress) observe(start, end int64, epoch int32, at int64) partition.SourcePosition {
	local := p.mirror.Progress()
	p.mu.Lock()
	defer p.mu.Unlock()
	seen, copied := partition.SourcePosition{SourceEnd: end, SourceEpoch: epoch}, local.Offsets.HighWatermark
	switch {
	case copied >= end:
		seen.CaughtUp, seen.Synced, p.goalAt, p.problem = at, true, 0, nil
	case p.goalAt == 0:
		p.goal, p.goalAt = end, at
	case copied >= p.goal:
		seen.CaughtUp, seen.Synced, p.goal, p.goalAt = p.goalAt, true, end, at
	}
	if p.problem == nil || !errors.As(p.problem, new(recordsError)) {
		p.problem, p.responded, p.since = nil, true, time.Now()
	}
	p.start, p.end, p.position = start, end, corrected(p.position, at).Merge(corrected(local.SourcePosition, at)).Merge(corrected(seen, at))
	return p.position
}

// wanted reports whether the partition takes records from its source.
func (p *progress) wanted() bool {
	local := p.mirror.Progress()
	return local.Generation == p.generation && local.Source != "" && local.Source == p.sourceTopic && !local.Promoted && local.Halted == ""
}

func (p *progress) report(name string, m cluster.Mirror) (r report.Partition, leading bool) {
	local := p.mirror.Progress()
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.now()
	position := p.position.Merge(corrected(local.SourcePosition, now.UnixMilli()))
	r = report.Partition{
		Topic: p.topic, Partition: p.index, Start: local.Offsets.Start, End: local.Offsets.HighWatermark,
		Synced: position.Synced, Missed: local.Missed, OpenTransactions: local.OpenTransactions, Generation: local.Generation,
		SourceStart: p.start,
	}
	if position != (partition.SourcePosition{}) {
		r.SourceEnd = &position.SourceEnd
	}
	switch r.State, r.Reason = p.stateLocked(local, m); r.State {
	case report.Promoted:
		r.Start, r.End, r.OpenTransactions, r.AbortedTransactions = min(r.Start, local.PromotedAt), local.PromotedAt, 0, local.Aborted
		for _, t := range local.AbortedList {
			r.Aborted = append(r.Aborted, report.AbortedTransaction{ProducerID: t.ProducerID, FirstOffset: t.First})
		}
		if len(r.Aborted) > 0 {
			r.FirstAborted = &r.Aborted[0].FirstOffset
		}
	case report.Halted:
		if r.Remedy = p.causeLocked(local).remedy(name, p.topic); local.Diverged {
			r.DivergedAt = new(local.DivergedAt)
		}
	case report.Copying:
		position.SourceEnd = max(p.end, r.End)
		r.Lag, r.LagSeconds = new(max(position.SourceEnd-max(r.End, p.start), 0)), new(0.0)
		if *r.Lag > 0 && position.CaughtUp > 0 {
			*r.LagSeconds = max(now.Sub(time.UnixMilli(position.CaughtUp)).Seconds(), 0)
		}
	default:
	}
	return r, local.Leading && local.Offsets.Epoch == p.epoch
}

func (p *progress) copiesOtherTopic(local partition.MirrorProgress) bool {
	return local.Source != p.sourceTopic && (local.Source != "" || local.Offsets.HighWatermark > 0)
}

func (p *progress) stateLocked(local partition.MirrorProgress, m cluster.Mirror) (state report.State, reason string) {
	switch age := time.Since(p.since); {
	case local.Generation != p.generation:
		return report.Starting, ""
	case local.Sealed:
		return report.Sealed, ""
	case local.Promoted:
		return report.Promoted, ""
	case local.Halted != "":
		return report.Halted, local.Halted
	case local.Generation > 0 && p.sourceTopic == "": // this node's metadata does not have the reversal yet
		return report.Starting, ""
	case p.copiesOtherTopic(local):
		return report.Halted, "the local partition is not a copy of the source's topic"
	case isObstacle(p.problem) && age >= haltAfter:
		return report.Halted, p.problem.Error()
	case m.Paused:
		return report.Paused, ""
	case len(m.From) == 0:
		return report.Stalled, "the mirror's key in etcd is missing or invalid; create the mirror again"
	case p.problem != nil:
		return report.Stalled, p.problem.Error()
	case age > freshFor:
		return report.Stalled, fmt.Sprintf("no progress for more than %v: the source does not respond, or the mirror waits for its rate limit or a commit", freshFor)
	case !p.responded:
		return report.Starting, ""
	}
	return report.Copying, ""
}

// restart forgets the last response, which says nothing about a new source leader or the time of a pause.
func (p *progress) restart() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.responded = false; p.problem == nil {
		p.since = time.Now()
	}
}
