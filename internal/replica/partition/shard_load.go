package partition

import (
	"sync/atomic"
	"time"
)

// A shard applies its entries on one goroutine. It is overloaded if that was at work for half of a loadWindow.
const loadWindow = 10 * time.Second

// load measures the time that a shard spends applying entries. Only add needs applyMu.
type load struct {
	since  time.Time // the start of the current window
	worked time.Duration
	until  atomic.Pointer[time.Time] // the end of the overload
}

func (l *load) add(began, ended time.Time) {
	l.worked += ended.Sub(began)
	if passed := ended.Sub(l.since); passed >= loadWindow {
		if l.worked >= passed/2 {
			l.until.Store(new(ended.Add(2 * loadWindow)))
		}
		l.since, l.worked = ended, 0
	}
}

func (l *load) excessive(now time.Time) bool {
	until := l.until.Load()
	return until != nil && now.Before(*until)
}

// Overloaded reports whether applying entries has recently taken half of the time.
func (s *Shard) Overloaded() bool { return s.load.excessive(time.Now()) }
