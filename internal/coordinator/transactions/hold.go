package transactions

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// maxLease bounds how long one hold keeps commits back.
const maxLease = 10 * time.Second

// hold keeps transactions from being decided to commit.
type hold struct {
	released chan struct{}
}

// Hold keeps commits back, and returns when those decided before are in all their partitions.
// Without a lease it releases the hold.
func (c *Coordinator) Hold(ctx context.Context, asked txn.Hold) (txn.Quiet, error) {
	s, err := c.serving(ctx)
	if err != nil {
		return txn.Quiet{}, err
	}
	s.mu.Lock()
	quiet, h := txn.Quiet{Term: c.Term, Commits: c.commits.Load()}, s.holds[asked.Token]
	if h == nil && asked.Lease > 0 {
		h = &hold{released: make(chan struct{})}
		s.holds[asked.Token] = h
		time.AfterFunc(min(asked.Lease, maxLease), func() { s.release(asked.Token, h) })
	}
	var completions []chan struct{}
	for _, e := range s.ids {
		if e.Phase == txn.PrepareCommit && asked.Lease > 0 {
			completions = append(completions, e.completed)
		}
	}
	s.mu.Unlock()
	if asked.Lease == 0 {
		s.release(asked.Token, h)
	}
	late := time.After(requestPatience)
	for _, completed := range completions {
		select {
		case <-completed:
		case <-late:
			return quiet, kerr.ConcurrentTransactions
		case <-s.ctx.Done():
			return quiet, kerr.NotCoordinator
		}
	}
	return quiet, s.confirm(ctx, nil)
}

func (s *session) release(token string, h *hold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h != nil && s.holds[token] == h {
		delete(s.holds, token)
		close(h.released)
	}
}

// someHold needs mu and a hold.
func (s *session) someHold() (h *hold) {
	for _, h = range s.holds {
		break
	}
	return h
}
