// Package faulty wraps an object store with faults that a test switches on and off, and counts its
// requests. It waits only on channels and timers, so it works in a synctest bubble.
package faulty

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// ErrInjected is the error of a request that a fault made fail.
var ErrInjected = errors.New("injected object store failure")

// An Op is a set of kinds of request.
type Op uint8

// The kinds of request.
const (
	Write  Op = 1 << iota // Put and Upload
	Read                  // Get and ReadRange
	List                  // List
	Delete                // Delete
)

// Faults describes what happens to requests. The zero value is a healthy store.
type Faults struct {
	Ops    Op     // limits the faults to these requests; zero means all
	Suffix string // limits the faults to names with this ending, such as ".log"

	Hang  bool          // requests wait until Set ends the fault, or their context ends
	Delay time.Duration // is added to each request
	Down  bool          // requests fail without effect

	FailAfter bool // writes and deletions take effect, and then fail
	Late      bool // writes and deletions fail, and take effect when Land is called

	Truncate bool // Get returns half of the object; ReadRange fills half of its buffer and fails
	Flip     bool // reads succeed with one bit flipped
}

// Counts are the requests that a Store has received, including those that failed.
type Counts struct {
	Writes, Reads, Lists, Deletes int
	Hanging                       int   // requests that wait now
	BytesWritten, BytesRead       int64 // that reached or left the wrapped store
}

// A Store is an [objstore.Store] with faults.
type Store struct {
	inner objstore.Store

	mu      sync.Mutex
	faults  Faults
	changed chan struct{} // closed and replaced by Set
	counts  Counts
	late    []func(context.Context) error
}

// Wrap returns a store that passes requests to inner, at first without faults.
func Wrap(inner objstore.Store) *Store {
	return &Store{inner: inner, changed: make(chan struct{})}
}

// Set replaces the faults. Hanging requests continue under the new ones.
func (s *Store) Set(f Faults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = f
	close(s.changed)
	s.changed = make(chan struct{})
}

// Heal ends all faults. Late requests still wait for Land.
func (s *Store) Heal() { s.Set(Faults{}) }

// Land carries out the writes and deletions that [Faults.Late] held back, oldest first.
func (s *Store) Land(ctx context.Context) error {
	s.mu.Lock()
	late := s.late
	s.late = nil
	s.mu.Unlock()
	var err error
	for _, request := range late {
		err = errors.Join(err, request(ctx))
	}
	return err
}

// Counts returns the requests so far.
func (s *Store) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts
}

func (s *Store) count(update func(*Counts)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	update(&s.counts)
}

// faultsFor returns the faults of a request, and a channel that is closed when they change.
func (s *Store) faultsFor(op Op, name string) (Faults, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.faults; (f.Ops == 0 || f.Ops&op != 0) && strings.HasSuffix(name, f.Suffix) {
		return f, s.changed
	}
	return Faults{}, s.changed
}

// admit applies Hang, Delay and Down, and returns the faults for the rest of the request.
func (s *Store) admit(ctx context.Context, op Op, name string) (Faults, error) {
	f, changed := s.faultsFor(op, name)
	for ; f.Hang && ctx.Err() == nil; f, changed = s.faultsFor(op, name) {
		s.count(func(c *Counts) { c.Hanging++ })
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.count(func(c *Counts) { c.Hanging-- })
	}
	if f.Delay > 0 {
		select {
		case <-time.After(f.Delay):
		case <-ctx.Done():
		}
	}
	if f.Down && ctx.Err() == nil {
		return f, ErrInjected
	}
	return f, ctx.Err()
}
