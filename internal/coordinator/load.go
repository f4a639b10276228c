package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/coordinator/statelog"
)

// load returns a machine that knows what the log holds. Errors: those of Scan.
func (c *Coordinator) load(ctx context.Context) (*group.Machine, error) {
	began := c.opts.Now()
	c.mu.Lock()
	c.groups.Term = c.opts.Term
	m := group.New(c.groups)
	c.altered = false
	c.mu.Unlock()
	records, unread := 0, 0
	err := statelog.Scan(ctx, c.opts.Log, c.opts.Term, func(s statelog.Stored) {
		records++
		r := group.Record{Key: slices.Clone(s.Key), Value: slices.Clone(s.Value)} // Clone keeps nil, a tombstone, and empty apart
		var err error
		if s.Open >= 0 {
			err = m.LoadUndecided(r, s.Open)
		} else {
			err = m.Load(r, time.UnixMilli(s.Time))
		}
		if err == nil {
			return
		}
		if unread++; unread == 1 {
			jobs.SkippedRecords.Note(c.opts.Board, c, err)
			c.log.Warn("skipped an unreadable consumer group record", "offset", s.Offset, "err", err)
		}
	})
	if err != nil {
		return nil, err
	}
	took := c.opts.Now().Sub(began)
	c.opts.Metrics.loaded(took)
	c.log.Info("coordinating the groups of the partition", "term", c.opts.Term, "records", records, "unreadable", unread, "took", took)
	return m, nil
}
