package owner

import (
	"context"
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	// Patience is how long a request runs before it counts as one that waits.
	Patience = 100 * time.Millisecond
	// settleTime is the age up to which a request that is asked to give way may still finish.
	settleTime = time.Second
	// lastWord is how long an interrupted request has for its response.
	lastWord = 250 * time.Millisecond
)

// interruption is the cause of an interrupted request's context.
type interruption struct{ error }

// Interruption returns why the request of ctx has given way or was disconnected, or nil.
func Interruption(ctx context.Context) error {
	if cause, ok := errors.AsType[interruption](context.Cause(ctx)); ok {
		return cause.error
	}
	return nil
}

// Interruptible notes that the handler answers with a retriable status when its context ends.
func (r *Request) Interruptible() { r.change(func() { r.interruptible = true }) }

// Waits notes that the request waits for something that may take long, and loses little if it ends now.
// r may be nil.
func (r *Request) Waits() {
	if r != nil {
		r.change(func() { r.waits = true })
	}
}

// GiveWay implements fair.Holder.
func (r *Request) GiveWay(cause error) {
	r.change(func() {
		if r.cause == nil {
			r.cause = cause
		}
	})
}

// GivesWay reports whether GiveWay has been called.
func (r *Request) GivesWay() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cause != nil
}

// change calls f under the lock, and then schedules the interruption if one is due.
func (r *Request) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
	if r.cause == nil || r.interrupted {
		return
	}
	now := time.Now()
	stalled := r.traffic.stalled(now, connectionWriteGrace)
	if !r.interruptible && !stalled {
		return
	}
	delay := settleTime - now.Sub(r.began)
	if stalled || r.endless || r.onlyWaitsLocked() {
		delay = 0
	}
	if r.settling == nil {
		r.settling = time.AfterFunc(delay, r.interrupt)
	} else {
		r.settling.Reset(delay)
	}
}

func (r *Request) onlyWaitsLocked() bool { return r.waits && !r.traffic.blocked() }

// interrupt ends the context, and the reads and writes that wait for the client.
func (r *Request) interrupt() {
	r.control.Lock()
	defer r.control.Unlock()
	if r.finished {
		return
	}
	now := time.Now()
	r.mu.Lock()
	r.interrupted = true
	cause := r.cause
	bodyLeft := r.traffic.bodyLeft
	r.mu.Unlock()
	r.cancel(interruption{cause})
	// Where deadlines are not supported, the server's own timeouts end the request.
	_ = r.controller.SetWriteDeadline(now.Add(lastWord))
	if bodyLeft { // HTTP/1 also reads the rest before it responds
		_ = r.controller.SetReadDeadline(time.Unix(1, 0))
	}
}

// Standing implements fair.Holder, for a place.
func (r *Request) Standing(now time.Time) fair.Standing {
	r.mu.Lock()
	defer r.mu.Unlock()
	return fair.Standing{Idle: now.Sub(r.traffic.progressed), Stalled: r.traffic.stalled(now, writeGrace)}
}

// Worker is a request as the holder of a working place.
type Worker struct{ *Request }

// Overstays notes that the request has found no waiting place. While it only waits, it then gives way to anybody.
func (w Worker) Overstays() { w.change(func() { w.overstays = true }) }

// Standing implements fair.Holder.
func (w Worker) Standing(now time.Time) fair.Standing {
	standing := w.Request.Standing(now)
	w.mu.Lock()
	defer w.mu.Unlock()
	standing.Stalled = standing.Stalled || w.overstays && w.onlyWaitsLocked()
	return standing
}

// Memory returns the request as a holder of memory, which gives way only while it waits for its client.
// r may be nil, and the result is nil then.
func (r *Request) Memory() fair.Holder {
	if r == nil {
		return nil
	}
	return memoryHolder{r}
}

type memoryHolder struct{ *Request }

func (m memoryHolder) Standing(now time.Time) fair.Standing {
	standing := m.Request.Standing(now)
	m.mu.Lock()
	defer m.mu.Unlock()
	standing.Working = !m.traffic.blocked()
	return standing
}

// connectionStanding is what the request contributes to the standing of its connection.
func (r *Request) connectionStanding(now time.Time, newcomer bool) fair.Standing {
	r.mu.Lock()
	defer r.mu.Unlock()
	age := now.Sub(r.began)
	switch {
	case r.traffic.stalled(now, connectionWriteGrace):
		return fair.Standing{Idle: now.Sub(r.traffic.progressed), Stalled: true}
	case r.sharesConnection(), !r.interruptible:
		return fair.Standing{Working: true}
	case newcomer:
		return fair.Standing{Idle: age, Stalled: age > readGrace && !r.traffic.blocked()}
	case r.onlyWaitsLocked():
		return fair.Standing{Idle: age}
	}
	return fair.Standing{} // it is never stale, so it gives way only to a smaller owner
}
