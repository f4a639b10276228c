package torture

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/delivery/redrive"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// redriver gives dead letters back to their groups, at times in two runs at once.
func (r *run) redriver(ctx context.Context, name string, rnd *rand.Rand) error {
	groups := r.shareGroups()
	for wait(ctx, time.Duration(rnd.Int64N(int64(r.stretch(8*time.Second))))) {
		var runs sync.WaitGroup
		g := groups[rnd.IntN(len(groups))]
		for range 1 + rnd.IntN(2) {
			var interruptAfter time.Duration
			if rnd.IntN(2) == 0 {
				interruptAfter = 50 * time.Microsecond << rnd.IntN(10)
			}
			runs.Go(func() { _ = r.redrive(ctx, name, g, interruptAfter) }) // only the final run must succeed
		}
		runs.Wait()
	}
	return nil
}

// redriveAll repeats the redrive of a drained group until it succeeds.
func (r *run) redriveAll(ctx context.Context, g shareGroup) error {
	const name = "final-redriver"
	id := r.hist.Begin(history.Event{Op: history.RedriveAll, Client: name, Group: g.name})
	err := r.until(ctx, r.Recovery, func() error { return r.redrive(ctx, name, g, 0) })
	r.hist.End(id, ended(err))
	return err
}

// redrive makes one run. A positive interruptAfter ends it that long after it has begun to give records back.
func (r *run) redrive(ctx context.Context, name string, g shareGroup, interruptAfter time.Duration) error {
	c, err := r.client(name, newestProtocol())
	if err != nil {
		return err
	}
	defer c.close()
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()
	record := func(topic string, partition int32, offsets []int64) func(bool) {
		if interruptAfter > 0 {
			time.AfterFunc(interruptAfter, interrupt)
		}
		id := r.hist.Begin(history.Event{Op: history.Redrive, Client: name, Group: g.name, Topic: topic, Partition: partition, Offsets: slices.Clone(offsets)})
		return func(confirmed bool) {
			is := history.Unknown
			if confirmed {
				is = history.OK
			}
			r.hist.End(id, history.Event{Is: is})
		}
	}
	_, err = redrive.Run(ctx, c.kafka(), redrive.Options{Group: g.name, Execute: true, SkipMissing: true, OnReopen: record})
	return err
}
