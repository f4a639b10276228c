package clientlist

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	checkEvery = time.Second
	// longWait is longer than the waits of busy clients that take turns.
	longWait = 500 * time.Millisecond
)

// A scarcityWatch notes on the board each second in which clients have suffered from a full pool. The board
// makes a finding of those that last.
type scarcityWatch struct {
	table *fair.Table
	board *jobs.Board
	last  map[*fair.Pool]fair.Stats
}

func newScarcityWatch(table *fair.Table, board *jobs.Board) *scarcityWatch {
	return &scarcityWatch{table: table, board: board, last: make(map[*fair.Pool]fair.Stats)}
}

func (w *scarcityWatch) check() {
	for _, pool := range w.table.Pools() {
		if pool.Quiet || isStored(pool) { // the budget of a stored one reports it
			continue
		}
		before := w.last[pool]
		stats := pool.Stats()
		w.last[pool] = stats
		turnedAway := stats.Refusals > before.Refusals || stats.Evictions > before.Evictions
		if !turnedAway && stats.Waiting == 0 {
			continue
		}
		owner, held := pool.Largest()
		if turnedAway || othersWait(pool, owner) {
			failure := jobs.Failure{Err: describeOwner(pool, owner, held), As: jobs.ScarceResource(pool.Name, pool.Flag)}
			jobs.ResourceFull.Report(w.board, pool, failure)
		}
	}
}

// othersWait leaves out the largest owner, whose waits are only backpressure.
func othersWait(pool *fair.Pool, largest fair.Identity) bool {
	return slices.ContainsFunc(pool.Waiters(), func(w fair.Waiter) bool {
		return time.Since(w.Since) >= longWait && !w.Client.BelongsTo(largest)
	})
}

func describeOwner(pool *fair.Pool, owner fair.Identity, held int64) error {
	if held == 0 {
		return errors.New("nobody holds any of it at the moment")
	}
	return fmt.Errorf("the largest owner is %s, with %s of %s", owner, FormatAmount(held, pool.Unit), FormatAmount(pool.Size(), pool.Unit))
}

// FormatAmount writes an amount of a resource.
func FormatAmount(n int64, unit fair.Unit) string {
	if unit == fair.Bytes {
		return health.Size(n)
	}
	return fmt.Sprint(n)
}
