package replication

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestLeadershipAsTheOwnerSeesIt(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		var seen []Status
		holds := 0
		g := h.lead(func(c *GroupConfig) {
			if c.Replica == 10 {
				c.OnStatus = func(s Status) { seen = append(seen, s) }
				c.Hold = func(context.Context) func() {
					equal(t, tuple(h.group[1].Transfer(30), h.group[1].mayRest()), tuple(errLeaving, false))
					return func() { holds++ }
				}
			}
		})
		g.stand(5)
		must(t, g.VerifyTerm(2))
		equal(t, errors.Is(g.VerifyTerm(1), raft.ErrNotLeader) && errors.Is(h.group[2].VerifyTerm(2), raft.ErrNotLeader), true)
		equal(t, tuple(g.host.AskMembers(t.Context(), 1, 10, 20)), tuple(Confirmation{Term: 2, Index: 3, Members: []uint64{10, 20, 30}}, nil))
		fails(t, errOf(h.group[2].confirm(10)), errOf(decodeReplicaPair(nil)), errOf(decodeConfirmation(make([]byte, 32))), errOf(decodeConfirmation(make([]byte, 41))))
		for id, want := range map[int32]bool{1: false, 2: true} {
			equal(t, h.group[id].wasVoter.Load(), want) // only followers time their appends
		}
		h.net.set(1, 2, true)
		h.propose("b")
		equal(t, errors.Is(g.Transfer(20), ErrNotCaughtUp), true)
		time.AfterFunc(moment, h.net.heal)
		must(t, g.AwaitReplicated(t.Context(), 4, 3))
		g.host.defeats.note(2, false, time.Now())
		equal(t, tuple(g.Transfer(20), g.handOver([]uint64{40, 20, 30})), tuple(ErrNotElected, step{stepTransfer, 30}))
		pass(minDefeatPause)
		must(t, g.Transfer(20))
		pass(moment)
		g.poke()
		pass(moment)
		equal(t, tuple(g.host.Defeated(2)), tuple(false, false))
		equal(t, tuple(holds, seen[len(seen)-1], slices.Contains(seen, Status{10, 2, true})), tuple(2, Status{20, 3, false}, true))
		equal(t, slices.Compact(slices.Clone(seen)), seen)
		for _, outdated := range []Status{{30, 3, false}, {20, 3, true}} {
			g.status.Store(&outdated)
			g.checkStatus()
			pass(0)
			equal(t, g.Status(), Status{20, 3, false})
		}
	})
}

func TestReadingTheLog(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		g := h.lead()
		h.propose("b", "c")
		must(t, errors.Join(g.keep(2), g.raft.Snapshot().Error()))
		entries, ok := g.EntriesAfter(3, 2)
		equal(t, tuple(len(entries), ok, len(slices.Collect(g.LogAfter(0)))), "[2 true 2]")
		equal(t, tuple(g.EntriesAfter(3, 1)), "[[] false]")
		equal(t, tuple(g.EntriesAfter(2, 9)), "[[] false]")
		for l := range g.LogAfter(0) {
			equal(t, l, entries[0])
			break
		}
		equal(t, tuple(g.lacksLittle(2), g.lacksLittle(3), g.logReaches(2), g.logReaches(4)), "[false true false true]")
		h.propose(numbers(0, caughtUp)...)
		equal(t, tuple(g.lacksLittle(4), g.lacksLittle(5), g.holds(5, 2), g.holds(6, 2), g.holds(6, 3)), "[false true true true false]")
		for _, c := range [][2]uint64{{6, 4}, {5, 6}} { // only what a snapshot covers is released
			g.host.releaseUnreadable(10, c[0], io.EOF)
			pass(0)
			equal(t, tuple(g.store.FirstIndex()), tuple(c[1], nil))
			equal(t, g.wanted.pending(), true)
		}
		g.storing.note([]*raft.Log{{Index: 98, Term: 2}, {Index: 99, Term: 3}})
		equal(t, tuple(g.votingEnd()), "[3 99]")
		g.storing.note(nil)
		equal(t, tuple(g.votingEnd()), "[2 69]")
	})
}
