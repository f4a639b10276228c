package rpc

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

// memory bounds the records that all readers hold while they decode, encode and send them. A
// reader that finds it used up goes on in small pieces if its records allow that, and waits
// otherwise. It never waits while it holds some.
type memory struct {
	limit int64
	free  *semaphore.Weighted
}

func newMemory(limit int64) *memory { return &memory{limit, semaphore.NewWeighted(limit)} }

// share is what one reader holds. A claim above the limit takes all of it.
type share struct {
	of      *memory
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
		s.held += n
	}
	return ok
}

// await gives back what is held, and waits for bytes. waiting stays raised if ctx ends first.
func (s *share) await(ctx context.Context, bytes int) error {
	s.release()
	n := min(int64(bytes), s.of.limit)
	s.waiting.Add(1)
	if err := s.of.free.Acquire(ctx, n); err != nil {
		return err
	}
	s.waiting.Add(-1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held += n
	return nil
}

func (s *share) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of.free.Release(s.held)
	s.held = 0
}
