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

func (l *ledger) task(partitions []SharePartition, awaited bool, done func()) *ShareTask {
	return &ShareTask{Group: l.group, Partitions: partitions, Awaited: awaited, Creator: l.creator, done: func() {
		done()
		l.settle()
	}}
}

// flushed notes that the outbox has the records that the planned commands depend on.
func (l *ledger) flushed() { l.storing, l.planned = l.planned, nil }

// release sends the commands of a flush that is stored.
func (l *ledger) release() { l.m.fx.Tasks, l.storing = append(l.m.fx.Tasks, l.storing...), nil }

// nextEpoch returns an epoch above all earlier ones. The machine's counter and the clock only keep a
// group from repeating an epoch that its log no longer has, after a deletion or a recovery.
func (l *ledger) nextEpoch() share.Epoch {
	l.epoch = share.Epoch{Term: max(l.epoch.Term, l.m.cfg.Term), Counter: max(l.epoch.Counter, l.m.shareCounter, uint64(l.m.now.UnixMicro())) + 1}
	l.m.shareCounter, l.unsaved = l.epoch.Counter, true
	return l.epoch
}

// plan initializes the partitions of the subscribed topics, and completes deletions. It also initializes
// those that were added to the kept topics, so that lag, backups and mirrors include them.
func (l *ledger) plan(subscribed, kept map[string]bool) {
	l.due, l.pending, l.refused = false, map[string]bool{}, map[string]*failure{}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(subscribed)), slices.Sorted(maps.Keys(kept))) {
		switch t := l.m.topics.byName[name]; {
		case l.growth(t) == 0:
		case l.recordSize()+l.growth(t) > maxLedger:
			l.refused[name] = l.admit(nil, l.group, []string{name}, 0)
		default:
			l.track(t)
		}
	}
	var commands []SharePartition
	for _, p := range l.list(absent, initializing, deleting) {
		s := l.slot(p)
		if s.status != deleting && !subscribed[p.Topic] && (!kept[p.Topic] || s.fresh || s.refused != nil) {
			continue
		}
		l.pending[p.Topic], l.refused[p.Topic] = l.pending[p.Topic] || s.refused == nil, cmp.Or(l.refused[p.Topic], s.refused)
		if s.sent || s.epoch != (share.Epoch{}) && l.retry.pos != 0 {
			continue
		}
		if p.Op = share.Initialize; s.status == deleting {
			p.Op = share.Delete
		} else if s.fresh {
			p.Start = share.Unset
		}
		p.Epoch = s.epoch
		commands = append(commands, p)
	}
	l.command(commands, false, func() {})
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
	var epoch share.Epoch
	for i := range commands {
		p, s := &commands[i], l.slot(commands[i])
		if cmp.Or(p.Epoch, epoch) == (share.Epoch{}) {
			epoch = l.nextEpoch()
		}
		p.Epoch, p.Result = cmp.Or(p.Epoch, epoch), ShareResult{}
		if s.status, s.epoch, s.sent = initializing, p.Epoch, true; p.Op == share.Delete {
			s.status = deleting
		}
	}
	l.planned = append(l.planned, l.task(commands, awaited, func() { l.conclude(commands, awaited, done) }))
}

// conclude applies the results of commands, and repeats the fenced ones with a higher epoch. A deposed
// coordinator cannot store that epoch, so it never sends them.
func (l *ledger) conclude(commands []SharePartition, awaited bool, done func()) {
	var again []SharePartition
	var from []int
	for i, p := range commands {
		switch s := l.slot(p); {
		case s.epoch != p.Epoch: // superseded
		case p.Result.Fenced != share.Epoch{}:
			if p.Epoch = (share.Epoch{}); p.Result.Fenced.Compare(l.epoch) > 0 {
				l.epoch = p.Result.Fenced
			}
			again, from = append(again, p), append(from, i)
		default:
			l.apply(s, p)
		}
	}
	for id, t := range l.topics {
		if !slices.ContainsFunc(t.slots, func(s slot) bool { return s.status != absent }) {
			l.forget(id)
		}
	}
	l.command(again, awaited, func() {
		for i, p := range again {
			commands[from[i]] = p
		}
		done()
	})
}

func (l *ledger) apply(s *slot, p SharePartition) {
	s.sent, l.due = false, true
	switch r := p.Result; {
	case r.Code == 0 && p.Op == share.Delete:
		*s, l.unsaved = slot{}, true
	case r.Code == 0:
		*s, l.unsaved, l.pause = slot{status: initialized, epoch: p.Epoch}, true, 0
	case p.Op == share.Reset || p.Op == share.Advance || p.Op == share.Delete && r.Refused():
		// It is never repeated. An Initialize fences it before the partition is assigned.
		s.status, s.epoch, l.unsaved = initializing, share.Epoch{}, true
	default:
		if r.Refused() {
			s.refused = p.failure()
		}
		if l.retry.pos == 0 {
			l.pause = min(max(2*l.pause, minCommandPause), maxCommandPause)
			l.m.timers.set(&l.retry, l.m.now.Add(l.pause))
		}
	}
}

// query reads the state of partitions. Those that have lost it are initialized again, at their log start.
func (l *ledger) query(partitions []SharePartition, awaited bool, done func()) {
	if len(partitions) == 0 {
		done()
		return
	}
	before := make([]slot, len(partitions))
	for i, p := range partitions {
		before[i] = *l.slot(p)
	}
	l.m.fx.Tasks = append(l.m.fx.Tasks, l.task(partitions, awaited, func() {
		var lost []SharePartition
		for i, p := range partitions {
			if s := l.slot(p); p.Result.Code == 0 && !p.Result.Found && s.status == initialized && *s == before[i] {
				p.Op, p.Start, l.due = share.Initialize, 0, true
				lost = append(lost, p)
			}
		}
		l.command(lost, false, func() {})
		done()
	}))
}

// check looks for lost state, unless it has done so within the interval.
func (l *ledger) check(interval time.Duration) {
	if l.m.now.Sub(l.checked) >= interval {
		l.checked = l.m.now
		l.query(l.list(initialized), false, func() {})
	}
}
