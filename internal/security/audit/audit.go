// Package audit writes logins, denials and administrative changes as JSON lines. When the
// destination is too slow, changes wait for it, and other events are dropped and counted.
//
//   - Changes of groups do not wait, and are dropped beyond 16,384.
//   - If a write fails or hangs for 10 s, the node keeps serving, and holds 4,096 changes in memory.
//   - A change that probably comes from an application has "routine":true, and is merged and deleted
//     like a login. Examples are a repeated commit from outside a group, and fencing a producer
//     without an abort.
//   - The logs that keep the changes of deleted files have five files each, like the main one.
package audit

import (
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Kinds of events.
const (
	Login  = "login"
	Denial = "denial"
	Change = "change"
)

// Results of events.
const (
	OK        = "ok"
	Failed    = "failed"
	Denied    = "denied"
	WouldDeny = "would-deny" // in report-only mode
)

const (
	queueSize = 4096
	// Equal logins and denials within repeatWindow are written as the first one and a count.
	repeatWindow = 10 * time.Second
	maxRepeating = 10_000
	maxField     = 512 // bytes of a name that a client chose
)

// Event is one line of the log.
type Event struct {
	Kind      string `json:"event"`
	Result    string `json:"result"`
	Principal string `json:"principal"`
	Host      string `json:"host"`
	Entry     string `json:"entry"`
	Mechanism string `json:"mechanism,omitempty"`
	Request   string `json:"request,omitempty"` // a Kafka API, or an HTTP route
	Operation string `json:"operation,omitempty"`
	Resource  string `json:"resource,omitempty"`
	Detail    string `json:"detail,omitempty"`
	Error     string `json:"error,omitempty"`
	// Routine marks a change that applications make all the time. Like a login it is counted when it
	// repeats, may be dropped, and is not archived.
	Routine bool `json:"routine,omitempty"`
}

type line struct {
	Time time.Time `json:"time"`
	Event
	Repeats int `json:"repeats,omitempty"` // how often it happened again since it was last written
}

// Log is safe for concurrent use. A nil Log records nothing.
type Log struct {
	out io.Writer
	now func() time.Time
	log *slog.Logger

	// Changes have a queue of their own, so that a flood of failed logins can't displace them.
	// Those of groups have another one, because they come from a coordinator, which must not wait.
	changes, ofGroups, others chan line
	dropped                   atomic.Int64
	unwritten                 []byte // the rest of a line whose write has failed; belongs to Run

	mu                sync.Mutex
	repeats           map[Event]int
	busySince         time.Time // the start of the write that is under way
	writeErr, fileErr error     // of the last write, and of the last file.maintain
}

// New returns a log that writes once Run is called.
func New(out io.Writer, now func() time.Time, log *slog.Logger) *Log {
	return &Log{
		out: out, now: now, log: log, repeats: make(map[Event]int),
		changes: make(chan line, queueSize), ofGroups: make(chan line, 4*queueSize), others: make(chan line, queueSize),
	}
}

// Record queues an event. A change waits for room in its queue, unless the log is unwritable or the
// change is a group's.
func (l *Log) Record(e Event) {
	if l == nil {
		return
	}
	e.Principal, e.Resource, e.Error = cut(e.Principal, maxField), cut(e.Resource, maxField), cut(e.Error, maxField)
	e.Detail = cut(e.Detail, 8*maxField)
	one := line{Time: l.now().UTC(), Event: e}
	switch change := e.Kind == Change && !e.Routine; {
	case change && strings.HasPrefix(e.Resource, "group:"):
		l.offer(l.ofGroups, one)
	case change:
		l.queueChange(one)
	case !l.repeated(e):
		l.offer(l.others, one)
	}
}

func (l *Log) queueChange(one line) {
	if l.Err() == nil {
		select {
		case l.changes <- one:
			return
		case <-time.After(stallTimeout):
		}
	}
	l.offer(l.changes, one)
}

func (l *Log) offer(queue chan<- line, one line) {
	select {
	case queue <- one:
	default:
		l.dropped.Add(1)
	}
}

func cut(s string, most int) string {
	if len(s) > most {
		return s[:most] + "..."
	}
	return s
}

func (l *Log) repeated(e Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, seen := l.repeats[e]
	if seen {
		l.repeats[e] = n + 1
	} else if len(l.repeats) < maxRepeating {
		l.repeats[e] = 0
	}
	return seen
}

// Dropped counts the events that were not written.
func (l *Log) Dropped() int64 {
	if l == nil {
		return 0
	}
	return l.dropped.Load()
}
