// Package audit writes logins, denials and administrative changes as JSON lines. Recording an
// event never blocks: when the destination is too slow, events are dropped and counted.
package audit

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"gopkg.in/natefinch/lumberjack.v2"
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
	fileMiB      = 32
	oldFiles     = 4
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
	changes, others chan line
	dropped         atomic.Int64

	mu      sync.Mutex
	repeats map[Event]int
}

// File returns a destination that is rotated by size. Only its owner can read it.
func File(name string) io.WriteCloser {
	return &lumberjack.Logger{Filename: name, MaxSize: fileMiB, MaxBackups: oldFiles}
}

// New returns a log that writes once Run is called.
func New(out io.Writer, now func() time.Time, log *slog.Logger) *Log {
	return &Log{out: out, now: now, log: log, changes: make(chan line, queueSize), others: make(chan line, queueSize), repeats: make(map[Event]int)}
}

// Record queues an event.
func (l *Log) Record(e Event) {
	if l == nil {
		return
	}
	e.Principal, e.Resource, e.Error = cut(e.Principal, maxField), cut(e.Resource, maxField), cut(e.Error, maxField)
	e.Detail = cut(e.Detail, 8*maxField)
	queue := l.changes
	if e.Kind != Change {
		if queue = l.others; l.repeated(e) {
			return
		}
	}
	select {
	case queue <- line{Time: l.now().UTC(), Event: e}:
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

// Run writes events until ctx ends, and then those that are queued.
func (l *Log) Run(ctx context.Context) {
	window := time.NewTicker(repeatWindow)
	defer window.Stop()
	failed := false
	write := func(one line) {
		text, err := json.Marshal(one)
		if err == nil {
			_, err = l.out.Write(append(text, '\n'))
		}
		if err != nil {
			if l.dropped.Add(1); !failed {
				l.log.Error("cannot write the audit log; events are lost", "do", "check --audit-log and its disk", "err", err)
			}
		}
		failed = err != nil
	}
	for ctx.Err() == nil || len(l.changes)+len(l.others) > 0 {
		select {
		case one := <-l.changes:
			write(one)
		case one := <-l.others:
			write(one)
		case <-window.C:
			l.summarize(write)
		case <-ctx.Done():
		}
	}
	l.summarize(write)
}

func (l *Log) summarize(write func(line)) {
	l.mu.Lock()
	repeats := l.repeats
	l.repeats = make(map[Event]int)
	l.mu.Unlock()
	for e, n := range repeats {
		if n > 0 {
			write(line{Time: l.now().UTC(), Event: e, Repeats: n})
		}
	}
}
