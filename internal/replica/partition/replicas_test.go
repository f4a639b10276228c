package partition

import (
	"errors"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// threeReplicas returns a leader and its two followers. It needs simulated time, so that a busy machine causes no election.
func threeReplicas(t *testing.T) (leader, second, third *Partition) {
	if !simtest.Active() {
		t.Skip("needs simulated time: use make test")
	}
	var all []*Partition
	n := listen(t, 3)
	for _, node := range n.Peers() {
		all = append(all, expect{t}.openSolo(n.start(t, node, vfs.NewMem())))
	}
	testwait.True(t, "a leader", func() bool {
		all = append(all[1:], all[0])
		return len(all[0].Group().InSync(InSyncLag, nil)) == 3
	})
	leads(t, all[0])
	return all[0], all[1], all[2]
}

func TestMinInSyncReplicas(t *testing.T) {
	e := expect{t}
	leader, second, third := threeReplicas(t)
	write := func(minInSync int, all bool) error {
		leader.SetSettings(Settings{MinInSync: minInSync})
		return appendTo(leader, Write{Batch: batchOf(t, 1), All: all}).Err
	}
	e.prints(nil, false)(write(5, true), leader.TooFewInSync())
	e.is(appendTo(leader, Write{Batch: fromProducer(t, 1, 5), All: true}).Err, ErrOutOfOrderSequence)
	second.SetSettings(Settings{MinInSync: 3})
	e.is(appendTo(second, Write{Batch: batchOf(t, 1), All: true}).Err, ErrNotTaken)
	e.is(third.Machine().Close(), nil)
	e.is(write(3, true), ErrTooFewCopies)
	e.is(write(3, true), ErrTooFewInSync)
	e.prints(nil, true)(write(3, false), leader.TooFewInSync())
	e.prints(nil, false)(write(2, true), leader.TooFewInSync())
	e.prints(4)(valueOf(leader.Storage().Progress()).HighWatermark)
	e.is(second.Machine().Close(), nil)
	e.is(write(1, false), ErrNotLeader)
}

func TestLeadershipMovesAndReturns(t *testing.T) {
	e := expect{t}
	from, to, third := threeReplicas(t)
	for offset := range 3 {
		testwait.For(t, "the transfer", func() error { return from.Group().Transfer(to.cfg.Replica) })
		leads(t, to)
		e.prints(offset, ErrNotTaken, false)(appendTo(to, Write{Batch: batchOf(t, 1)}).BaseOffset, appendTo(from, Write{Batch: batchOf(t, 1)}).Err, from.Takes())
		e.prints(ErrNotLeader)(from.Restorer().Begin(1, 0))
		from, to = to, from
	}

	// A leader without followers can confirm only what it has confirmed before.
	epoch, earlier := int32(leads(t, from)), time.Now().Add(-time.Millisecond)
	e.is(from.Shares().Confirm(epoch, earlier), nil)
	e.is(errors.Join(to.Machine().Close(), third.Machine().Close()), nil)
	e.is(from.Shares().Confirm(epoch, earlier), nil)
	e.is(from.Shares().Confirm(epoch, time.Now()), ErrNotLeader)
}
