package dashboard

import (
	"context"
	"sync"
)

const (
	// changeKeyHeader has a random key for each confirmed change. A browser sends a request again by itself if
	// the connection closes before the response, and so may a proxy.
	changeKeyHeader = "Idempotency-Key"
	maxChangeKey    = 64
	maxOutcomes     = 1024
)

type changeKey struct{ principal, path, key string }

// outcome is the result of a change. Its other fields are set once done is closed.
type outcome struct {
	done  chan struct{}
	value any
	err   error
}

// outcomes remembers the latest changes of this node. The zero value is ready.
type outcomes struct {
	mu    sync.Mutex
	byKey map[changeKey]*outcome
	order []changeKey // the oldest first
}

// once makes a change, unless it was begun before. It then waits for that attempt, and returns its result.
func (all *outcomes) once(ctx context.Context, key changeKey, change func() (any, error)) (any, error) {
	o, first := all.claim(key)
	if first {
		defer close(o.done)
		o.value, o.err = change()
		return o.value, o.err
	}
	select {
	case <-o.done:
		return o.value, o.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (all *outcomes) claim(key changeKey) (o *outcome, first bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if o, ok := all.byKey[key]; ok {
		return o, false
	}
	if all.byKey == nil {
		all.byKey = make(map[changeKey]*outcome)
	}
	if len(all.order) == maxOutcomes {
		delete(all.byKey, all.order[0])
		all.order = all.order[1:]
	}
	o = &outcome{done: make(chan struct{})}
	all.byKey[key] = o
	all.order = append(all.order, key)
	return o, true
}
