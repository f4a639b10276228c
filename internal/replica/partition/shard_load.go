package partition

import (
	"sync/atomic"
	"time"
)

// A shard applies its entries on one goroutine. It is overloaded if that was at work for half of a loadWindow.
// Windows in which the node's appends have waited for the disk do not count, because a split would not help.
const loadWindow = 10 * time.Second

// load measures the time that a shard spends applying entries. Changes need applyMu.
type load struct {
	since  time.Time // the start of the current window
	worked time.Duration
	waits  uint64                    // seglog.Writer.Waits at that start
	until  atomic.Pointer[time.Time] // the end of the overload
}

func (l *load) add(began, ended time.Time, waits uint64) {
	l.worked += ended.Sub(began)
	if passed := ended.Sub(l.since); passed >= loadWindow {
		if l.worked >= passed/2 && waits == l.waits {
			l.until.Store(new(ended.Add(2 * loadWindow)))
		}
		l.since, l.worked, l.waits = ended, 0, waits
	}
}

func (l *load) restart(now time.Time) {
	l.since, l.worked = now, 0
	l.until.Store(nil)
}

func (l *load) excessive(now time.Time) bool {
	until := l.until.Load()
	return until != nil && now.Before(*until)
}

// Overloaded reports whether applying entries has recently taken half of the time.
func (s *Shard) Overloaded() bool { return s.load.excessive(time.Now()) }
