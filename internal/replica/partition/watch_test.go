package partition

import (
	"testing"

	"github.com/raftsman/raftsman/pkg/replication"
)

type ringCount int

func (r *ringCount) Ring() { *r++ }

func TestWatchersAreWokenOnce(t *testing.T) {
	r, rings := newTransactor(t), new(ringCount)
	f := func(want int, change func()) {
		t.Helper()
		*rings = 0
		o, leading := r.p.Offsets()
		r.p.Watch(rings, o, leading)
		change()
		r.prints(want)(*rings)
		r.p.Watch(rings, o, leading) // with what it saw before
		r.p.Unwatch(rings)
		r.p.Tier().Downloaded()
		r.prints(2 * want)(*rings)
	}
	write := func() { r.apply(command{kind: kindBatches}, batchOf(t, 1)) }
	f(0, func() { r.apply(command{kind: kindExpire}, nil) })
	f(1, func() { write(); write() })
	f(1, r.p.Tier().Downloaded)
	f(1, func() { r.p.setStatus(replication.Status{}) })
	f(1, func() { r.p.stopServing() })
	r.prints(true)(r.p.Changed() == nil)
}
