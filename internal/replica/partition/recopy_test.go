package partition

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func TestRecopyEmptiesOnlyItsOwnHalt(t *testing.T) {
	r, term := newMirroring(t), uint64(1)
	apply := func(want error, ext, data []byte) {
		t.Helper()
		expect{t}.is(solo(r.p).ApplyBatch([]*raft.Log{{Term: term, Data: data, Extensions: ext}})[0].(*outcome).err, want)
		r.restart()
	}
	step := func(want error, s MirrorStep, data []byte) { t.Helper(); apply(want, r.p.Mirror().command(0, s), data) }
	elect := func() { term++; apply(nil, r.p.command(kindEpochStart, 1000), nil) }

	step(ErrMirrorStale, MirrorStep{Recopy: &Halt{}}, nil)
	step(nil, MirrorStep{Halt: "diverged"}, foreign(0, 2, true))
	for _, other := range []Halt{{End: 1}, {Life: 1, End: 2}, {Generation: 1, End: 2}} {
		step(ErrMirrorStale, MirrorStep{Recopy: &other}, nil)
	}
	elect()
	step(nil, MirrorStep{Recopy: &Halt{End: 2}}, nil)
	r.wantOffsets(0, 0, 2)
	elect()
	r.wantOffsets(0, 0, 0)

	// A follower that has missed this needs no room to sync its old records.
	follower := newMirroring(t).p
	solo(follower).ApplyBatch([]*raft.Log{{Term: 1, Data: foreign(0, 2, false), Extensions: follower.Mirror().command(0, MirrorStep{})}})
	_, _, goals, err := pinLive([]*Partition{follower}, []stageTarget{{dir: follower.cfg.Dir, log: r.p.log.State()}})
	expect{t}.prints(0, nil)(len(goals), err)

	step(nil, MirrorStep{Halt: "diverged"}, foreign(0, 2, false))
	step(ErrMirrorStale, MirrorStep{Recopy: &Halt{End: 2}}, nil)
	expect{t}.prints(2, 0)(r.p.history.end(2, 3, 2))

	// A promotion overtakes the mark.
	step(nil, MirrorStep{Recopy: &Halt{Life: 1, End: 2}}, nil)
	step(nil, MirrorStep{Promote: true}, nil)
	step(ErrMirrorStale, MirrorStep{Recopy: &Halt{Life: 1, End: 2}}, nil)
	elect()
	r.wantOffsets(0, 2, 2)
}

// recopy reverses a partition in whatever state it is, lets it diverge and marks it.
func (h *shardHistory) recopy(slot uint32) {
	p := h.alone[slot]
	commit := func(s MirrorStep) {
		c := command{kind: kindMirror}
		c.payload, _ = json.Marshal(s)
		h.commit(encodeItems(h.now, []item{{p: &Partition{slot: slot}, command: c.encode()}}), nil, []*outcome{h.applyAlone(p, c, nil)})
	}
	generation := p.Mirror().Generation() + 1
	commit(MirrorStep{Generation: generation, Begin: "source"})
	commit(MirrorStep{Generation: generation, From: p.next, Halt: "diverged", DivergedAt: new(int64)})
	commit(MirrorStep{Recopy: &Halt{p.log.Life(), generation, p.next}})
}

// TestRecopyModel empties partitions while a snapshot is written and the power fails. A follower misses
// that, and returns by the log or by a snapshot.
func TestRecopyModel(t *testing.T) {
	t.Parallel()
	for seed := range testseed.Each(t, 6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newShardHistory(t, seed)
			leader, follower := h.replica(), h.replica()
			h.add()
			h.add()
			for h.only = []uint32{1, 2}; h.alone[1].log.Life() < 10; {
				h.grow(h.rnd.IntN(30))
				h.recopy(1)
				leader.check()
				leader.snapshot(func() { h.elect(); h.grow(h.rnd.IntN(10)); leader.check() })
				leader.mem.ArmCrash(1 + h.rnd.Int64N(30))
				leader.snapshot(func() {})
				leader.powerOff()
				leader.open()
				leader.check()
				manifest, _ := leader.snapshot(func() {})
				if h.oneIn(4) {
					continue
				}
				if !h.oneIn(3) {
					follower.mem.ArmCrash(1 + h.rnd.Int64N(80))
					follower.install(leader, manifest)
				}
				follower.powerOff()
				follower.open()
				follower.check()
			}
		})
	}
}
