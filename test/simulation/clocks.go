//go:build simulation

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/torture"
)

// clockJump sets a node's clock wrong by up to an hour.
func (c *cluster) clockJump(_ context.Context, rnd *rand.Rand) (string, func() error, error) {
	off := time.Duration(rnd.Int64N(int64(2*time.Hour))) - time.Hour
	return c.setClock(rnd, oneOf(rnd, off, off/1000))
}

// wrongDay sets a node's clock wrong by days, for up to several rounds of maintenance.
func (c *cluster) wrongDay(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
	what, end, err := c.setClock(rnd, oneOf[time.Duration](rnd, -400, -8, -2, 2, 8, 400)*24*time.Hour)
	if err == nil {
		_ = pace.Sleep(ctx, time.Duration(rnd.Int64N(int64(30*time.Second)))) // the caller ends the fault
	}
	return what, end, err
}

// setClock keeps a majority of the clocks right.
func (c *cluster) setClock(rnd *rand.Rand, off time.Duration) (string, func() error, error) {
	if slices.ContainsFunc(c.nodes, func(m *member) bool { return m.clock.Load() != 0 }) {
		return "", nil, torture.ErrNotNow
	}
	m := oneOf(rnd, c.nodes...)
	m.clock.Store(int64(off))
	return fmt.Sprintf("of %s off by %s", m, off), func() error { m.clock.Store(0); return nil }, nil
}
