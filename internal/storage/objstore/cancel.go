package objstore

import (
	"context"
	"crypto/md5"
	"io"
	"time"
)

const (
	// maxCalls bounds the concurrent calls of a store, and so the goroutines that a hung one holds.
	maxCalls = 128
	// cancelGrace is how long a cancelled call may take to end before it is abandoned.
	cancelGrace = 250 * time.Millisecond
)

// cancellable makes calls return when their context ends, even if they are stuck in something that
// cannot be interrupted: a network file system, or a search for credentials.
type cancellable struct {
	inner Store
	calls slots
	lists slots // separate, because a listing's callback may call the store
}

func newCancellable(inner Store) Store {
	return &cancellable{inner, make(slots, maxCalls), make(slots, maxCalls)}
}

// unwrap removes the wrappers that only observe a store.
func unwrap(s Store) Store {
	if w, ok := s.(interface{ Unwrap() Store }); ok {
		return unwrap(w.Unwrap())
	}
	return s
}

// backend returns the directory or bucket of a store from Open or Dir, and otherwise nil.
func backend(s Store) Store {
	if c, ok := unwrap(s).(*cancellable); ok {
		return c.inner
	}
	return nil
}

type slots chan struct{}

// run calls f in a goroutine, which keeps its slot until f returns.
func (s slots) run(ctx context.Context, f func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case s <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	done := make(chan error, 1)
	go func() {
		done <- f()
		<-s
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(cancelGrace):
		return ctx.Err()
	}
}

func (c *cancellable) String() string { return c.inner.String() }

func (c *cancellable) Put(ctx context.Context, name string, data []byte) error {
	return c.calls.run(ctx, func() error { return c.inner.Put(ctx, name, data) })
}

func (c *cancellable) Upload(ctx context.Context, name string, data *io.SectionReader, sum [md5.Size]byte) error {
	return c.calls.run(ctx, func() error { return c.inner.Upload(ctx, name, data, sum) })
}

func (c *cancellable) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	var data []byte
	err := c.calls.run(ctx, func() (err error) {
		data, err = c.inner.Get(ctx, name, limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	return data, nil
}

func (c *cancellable) ReadRange(ctx context.Context, name string, buf []byte, pos int64) error {
	return c.calls.run(ctx, func() error { return c.inner.ReadRange(ctx, name, buf, pos) })
}

func (c *cancellable) Delete(ctx context.Context, name string) error {
	return c.calls.run(ctx, func() error { return c.inner.Delete(ctx, name) })
}

func (c *cancellable) DeleteBulk(ctx context.Context, names []string) (map[string]error, error) {
	var results map[string]error
	err := c.calls.run(ctx, func() (err error) {
		results, err = DeleteBulk(ctx, c.inner, names)
		return err
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// List never calls each after it has returned.
func (c *cancellable) List(ctx context.Context, prefix string, each func(name string, bytes int64) error) error {
	calling := make(chan struct{}, 1)
	defer func() { calling <- struct{}{} }()
	return c.lists.run(ctx, func() error {
		return c.inner.List(ctx, prefix, func(name string, bytes int64) error {
			select {
			case calling <- struct{}{}:
				defer func() { <-calling }()
				return each(name, bytes)
			case <-ctx.Done():
				return ctx.Err()
			}
		})
	})
}
