package registry

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/semaphore"
)

var errBusy = errors.New("the node is busy with other requests to the registry")

// A limit shares a resource, such as memory, so that no principal can take all of it.
type limit struct {
	each int64
	all  *semaphore.Weighted

	mu     sync.Mutex
	shares map[string]*share // of the principals that hold some, or wait
}

type share struct {
	*semaphore.Weighted
	users int
}

func newLimit(each, all int64) *limit {
	return &limit{each: each, all: semaphore.NewWeighted(all), shares: map[string]*share{}}
}

// take waits for an amount, or for the whole share if that is less. Its only error is errBusy.
func (l *limit) take(ctx context.Context, principal string, amount int64) (release func(), _ error) {
	amount = min(amount, l.each)
	own := l.use(principal, 1)
	if own.Acquire(ctx, amount) == nil {
		if l.all.Acquire(ctx, amount) == nil {
			return func() { l.all.Release(amount); own.Release(amount); l.use(principal, -1) }, nil
		}
		own.Release(amount)
	}
	l.use(principal, -1)
	return nil, errBusy
}

func (l *limit) use(principal string, change int) *share {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.shares[principal]
	if own == nil {
		own = &share{Weighted: semaphore.NewWeighted(l.each)}
		l.shares[principal] = own
	}
	if own.users += change; own.users == 0 {
		delete(l.shares, principal)
	}
	return own
}
