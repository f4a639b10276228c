package rpc

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/raftsman/raftsman/internal/pace"
)

// memory bounds the records that all readers hold while they decode, encode and send them. A
// reader that finds it used up goes on in small pieces if its records allow that, and waits
// otherwise. It never waits while it holds some. While it waits, it evicts the holders whose
// clients have stalled.
type memory struct {
	limit int64
	free  *semaphore.Weighted

	holders sync.Map // the keys are the shares that hold some and have a request
}

// evictInterval is how often a waiting reader looks for stalled holders.
const evictInterval = 500 * time.Millisecond

func newMemory(limit int64) *memory { return &memory{limit: limit, free: semaphore.NewWeighted(limit)} }

// share is what one reader holds. A claim above the limit takes all of it.
type share struct {
	of      *memory
	request *admitted // may be nil
	waiting atomic.Int32

	mu   sync.Mutex
	held int64
}

func (s *share) try(bytes int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(int64(bytes), s.of.limit)
	ok := s.of.free.TryAcquire(n)
	if ok {
		s.holdLocked(n)
	}
	return ok
}

// await gives back what is held, and waits for bytes. waiting stays raised if ctx ends first.
func (s *share) await(ctx context.Context, bytes int) error {
	s.release()
	n := min(int64(bytes), s.of.limit)
	s.waiting.Add(1)
	var evicting sync.WaitGroup
	defer evicting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	evicting.Go(func() { s.evictOthers(ctx) })
	if err := s.of.free.Acquire(ctx, n); err != nil {
		return err
	}
	s.waiting.Add(-1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holdLocked(n)
	return nil
}

// evictOthers interrupts the overdue writes of other requests that hold memory, until ctx ends.
func (s *share) evictOthers(ctx context.Context) {
	for pace.Sleep(ctx, evictInterval) == nil {
		for holder := range s.of.holders.Range {
			if request := holder.(*share).request; request != s.request {
				request.evictStalled(time.Now())
			}
		}
	}
}

func (s *share) holdLocked(bytes int64) {
	if s.held == 0 && s.request != nil {
		s.of.holders.Store(s, nil)
	}
	s.held += bytes
}

func (s *share) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of.free.Release(s.held)
	s.held = 0
	s.of.holders.Delete(s)
}
