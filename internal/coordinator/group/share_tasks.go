package group

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/model/share"
)

// A failed command is repeated after a pause that doubles.
const minCommandPause, maxCommandPause = 20 * time.Millisecond, 2 * time.Second

// A ShareTask has commands or queries for the leaders of a share group's partitions. The caller sets
// the Result of each partition, and then calls Finished.
type ShareTask struct {
	Group      string
	Partitions []SharePartition
	// Awaited says that a client waits, so the task should outlast an election and read current state.
	Awaited bool
	Creator fair.Identity // for the partitions' budget; zero if unknown

	done func()
}

// SharePartition is one partition of a task or of a request.
type SharePartition struct {
	Topic   string
	TopicID [16]byte
	Index   int32
	Op      share.Op // 0 is a query
	Epoch   share.Epoch
	Start   int64
	Report  bool   // a query also asks for a share.Report
	Redrive []byte // with that Op: the encoded change, or nothing to ask for the State
	Result  ShareResult

	Finished     share.Finished // for a Reset
	AsksFinished bool           // in a query
}

// ShareResult is a leader's response for one partition.
type ShareResult struct {
	Code    int16       `json:"code,omitempty"` // Kafka's; after a retriable one, a command may still take effect
	Message string      `json:"message,omitempty"`
	Fenced  share.Epoch `json:"fenced,omitzero"` // the partition's epoch, if it is newer than the command's

	// The result of a query.
	Found       bool  `json:"found,omitempty"`
	Archiving   bool  `json:"archiving,omitempty"`
	Start       int64 `json:"start,omitempty"`
	Lag         int64 `json:"lag,omitempty"`
	LeaderEpoch int32 `json:"leader_epoch,omitempty"`

	Finished share.Finished `json:"finished,omitempty"` // on request
	Reopens  bool           `json:"reopens,omitempty"`  // with Finished: a redrive may have lowered the start
	Report   *share.Report  `json:"report,omitempty"`   // if the query has asked for it

	// The result of a share.Redrive without a change.
	State    *share.Group `json:"state,omitempty"`
	Mirrored bool         `json:"mirrored,omitempty"`
}

// Refused reports whether a command is known to have had no effect, for a lasting reason.
func (r ShareResult) Refused() bool {
	return r.Code != 0 && !kerr.IsRetriable(kerr.ErrorForCode(r.Code))
}

// hasNoState reports whether a query has succeeded, and found that the partition has no state of the group.
func (r ShareResult) hasNoState() bool { return r.Code == 0 && !r.Found }

// failure returns nil after a success.
func (p SharePartition) failure() *failure {
	if p.Result.Code == 0 {
		return nil
	}
	return fail(kerr.TypedErrorForCode(p.Result.Code), "Partition %d of topic %s: %s.", p.Index, p.Topic, p.Result.Message)
}

// Finished takes in the results of a task, once.
func (m *Machine) Finished(now time.Time, task *ShareTask) Effects {
	if m.resigned {
		return Effects{}
	}
	m.begin(now)
	task.done()
	return m.end()
}

// newTask returns a task that, once it is finished, calls done and settles the group.
func (l *ledger) newTask(partitions []SharePartition, awaited bool, done func()) *ShareTask {
	return &ShareTask{Group: l.group, Partitions: partitions, Awaited: awaited, Creator: l.creator, done: func() {
		done()
		l.settle()
	}}
}

// holdUntilStored makes the planned commands wait for the commit of the records that the outbox has just got.
// No earlier commands wait: settle has sent those before it flushes.
func (l *ledger) holdUntilStored() {
	l.storing = l.planned
	l.planned = nil
}

// sendStored sends the commands of the last flush, which must be stored.
func (l *ledger) sendStored() {
	l.m.fx.Tasks = append(l.m.fx.Tasks, l.storing...)
	l.storing = nil
}

// nextEpoch returns an epoch above all earlier ones. The machine's counter and the clock only keep a
// group from repeating an epoch that its log no longer has, after a deletion or a recovery.
func (l *ledger) nextEpoch() share.Epoch {
	l.epoch.Term = max(l.epoch.Term, l.m.cfg.Term)
	l.epoch.Counter = max(l.epoch.Counter, l.m.shareCounter, uint64(l.m.now.UnixMicro())) + 1
	l.m.shareCounter = l.epoch.Counter
	l.unsaved = true
	return l.epoch
}

// plan initializes the partitions of the subscribed topics, and completes deletions. It also initializes
// those that were added to the kept topics, so that lag, backups and mirrors include them.
func (l *ledger) plan(subscribed, kept map[string]bool) {
	l.due = false
	l.pending = make(map[string]bool)
	l.refused = make(map[string]*failure)
	l.trackAll(subscribed)
	l.trackAll(kept)
	var commands []SharePartition
	for _, p := range l.list(absent, initializing, deleting) {
		s := l.slot(p)
		addedToKept := kept[p.Topic] && !s.fresh && s.refused == nil
		if s.status != deleting && !subscribed[p.Topic] && !addedToKept {
			continue
		}
		if s.refused == nil {
			l.pending[p.Topic] = true
		}
		l.refused[p.Topic] = cmp.Or(l.refused[p.Topic], s.refused)
		awaitsRetry := s.epoch != (share.Epoch{}) && l.retry.isSet()
		if !s.sent && !awaitsRetry {
			commands = append(commands, s.nextCommand(p))
		}
	}
	l.command(commands, false, func() {})
}

// trackAll gives slots to the new partitions of some topics. A topic that does not fit into the record is refused.
func (l *ledger) trackAll(topics map[string]bool) {
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		switch t := l.m.topics.byName[name]; {
		case l.growth(t) == 0:
		case l.recordSize()+l.growth(t) > maxLedger:
			l.refused[name] = errLedgerFull
		default:
			l.track(t)
		}
	}
}

// nextCommand returns the command that deletes or initializes the slot's partition, with the epoch of the last attempt.
func (s *slot) nextCommand(p SharePartition) SharePartition {
	p.Epoch = s.epoch
	switch {
	case s.status == deleting:
		p.Op = share.Delete
	case s.fresh:
		p.Op = share.Initialize
		p.Start = share.Unset // share.auto.offset.reset decides
	default:
		p.Op = share.Initialize
	}
	return p
}

// retryNow lets the next plan repeat all failed commands.
func (l *ledger) retryNow() {
	l.m.timers.stop(&l.retry)
	l.pause = 0
	for _, p := range l.list(initializing) {
		l.slot(p).refused = nil
	}
}

// command sends commands to distinct, tracked partitions after the next flush, and calls done when they
// have their results. Commands without an epoch get a new one, which supersedes all earlier commands.
func (l *ledger) command(commands []SharePartition, awaited bool, done func()) {
	if len(commands) == 0 {
		done()
		return
	}
	var newEpoch share.Epoch // one for all commands that need it
	for i := range commands {
		p := &commands[i]
		if p.Epoch == (share.Epoch{}) && newEpoch == (share.Epoch{}) {
			newEpoch = l.nextEpoch()
		}
		p.Epoch = cmp.Or(p.Epoch, newEpoch)
		p.Result = ShareResult{}
		s := l.slot(*p)
		s.epoch = p.Epoch
		s.sent = true
		s.status = initializing
		if p.Op == share.Delete {
			s.status = deleting
		}
	}
	l.planned = append(l.planned, l.newTask(commands, awaited, func() { l.conclude(commands, awaited, done) }))
}

// conclude applies the results of commands, and repeats the fenced ones with a higher epoch before it calls
// done. A deposed coordinator cannot store that epoch, so it never sends them.
func (l *ledger) conclude(commands []SharePartition, awaited bool, done func()) {
	var repeated []SharePartition
	var indexes []int // of the repeated ones in commands
	for i, p := range commands {
		switch s := l.slot(p); {
		case s.epoch != p.Epoch: // superseded
		case p.Result.Fenced != share.Epoch{}:
			if p.Result.Fenced.Compare(l.epoch) > 0 {
				l.epoch = p.Result.Fenced
			}
			p.Epoch = share.Epoch{}
			repeated = append(repeated, p)
			indexes = append(indexes, i)
		default:
			l.applyResult(s, p)
		}
	}
	for id, t := range l.topics {
		hasState := slices.ContainsFunc(t.slots, func(s slot) bool { return s.status != absent })
		if !hasState {
			l.forget(id)
		}
	}
	l.command(repeated, awaited, func() {
		for i, p := range repeated {
			commands[indexes[i]] = p
		}
		done()
	})
}

// applyResult updates a slot with the result of its command. Most failed commands are repeated after a pause.
func (l *ledger) applyResult(s *slot, p SharePartition) {
	s.sent = false
	l.due = true
	succeeded := p.Result.Code == 0
	switch {
	case succeeded && p.Op == share.Delete:
		*s = slot{}
		l.unsaved = true
	case succeeded:
		*s = slot{status: initialized, epoch: p.Epoch}
		l.unsaved = true
		l.pause = 0
	case p.Op == share.Reset, p.Op == share.Advance, p.Op == share.Delete && p.Result.Refused():
		// It is never repeated. An Initialize fences it before the partition is assigned.
		s.status = initializing
		s.epoch = share.Epoch{}
		l.unsaved = true
	default:
		if p.Result.Refused() {
			s.refused = p.failure()
		}
		if !l.retry.isSet() {
			l.pause = min(max(2*l.pause, minCommandPause), maxCommandPause)
			l.m.timers.set(&l.retry, l.m.now.Add(l.pause))
		}
	}
}

// query reads the state of partitions at once, and then calls done. Those that have lost their state are
// initialized again, at their log start.
func (l *ledger) query(partitions []SharePartition, awaited bool, done func()) {
	if len(partitions) == 0 {
		done()
		return
	}
	before := make([]slot, len(partitions))
	for i, p := range partitions {
		before[i] = *l.slot(p)
	}
	task := l.newTask(partitions, awaited, func() {
		var lost []SharePartition
		for i, p := range partitions {
			stayedInitialized := before[i].status == initialized && *l.slot(p) == before[i]
			if stayedInitialized && p.Result.hasNoState() {
				p.Op = share.Initialize
				p.Start = 0
				lost = append(lost, p)
				l.due = true
			}
		}
		l.command(lost, false, func() {})
		done()
	})
	l.m.fx.Tasks = append(l.m.fx.Tasks, task)
}

// check looks for lost state, unless it has done so within the interval.
func (l *ledger) check(interval time.Duration) {
	if l.m.now.Sub(l.checked) >= interval {
		l.checked = l.m.now
		l.query(l.list(initialized), false, func() {})
	}
}
