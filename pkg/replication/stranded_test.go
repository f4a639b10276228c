package replication

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"
)

// fickle is a state machine whose side of a snapshot transfer can fail.
type fickle struct {
	filed
	cannotSend bool
	stage      func(context.Context, Fetch) error
}

func (f *fickle) Source(manifest []byte) (Source, error) {
	if f.cannotSend {
		return nil, errors.New("cannot send")
	}
	return f.filed.Source(manifest)
}

func (f *fickle) Stage(ctx context.Context, manifest []byte, fetch Fetch, progress func(done, total int64)) error {
	if f.stage != nil {
		if err := f.stage(ctx, fetch); err != nil {
			return err
		}
	}
	return f.filed.Stage(ctx, manifest, fetch, progress)
}

// strand has the first host lead with one state machine, and restarts the third with another behind the log.
func (h *hosts) strand(leader, follower *fickle) *Group {
	g := h.lead(func(c *GroupConfig) {
		if c.StateMachine, c.Membership = new(filed), nil; c.Replica == 10 {
			c.StateMachine = leader
		}
	})
	h.stop(3)
	for range 2 {
		advance(h.t, g, beyondTrailing)
		must(h.t, h.group[2].Snapshot())
	}
	h.start(3)
	var err error
	h.group[3], err = h.up[3].OpenGroup(GroupConfig{Replica: 30, StateMachine: follower})
	must(h.t, err)
	return g
}

func TestLeaderThatCannotSendSnapshotsHandsOver(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.strand(&fickle{cannotSend: true}, new(fickle))
		pass(strandedAfter - time.Second)
		equal(t, g.Status(), Status{10, 2, true})
		for i := 0; g.Status().Leading && i < 70; i++ {
			pass(time.Second)
		}
		pass(2 * stageLinger)
		equal(t, h.group[2].Status().Leading, true)
		equal(t, h.group[3].AppliedIndex(), h.group[2].LastIndex())
		equal(t, tuple(h.group[2].SendsSnapshot(), g.SendsSnapshot(), g.recentStalls().count), "[false false 0]")
		must(t, h.group[2].Transfer(10))
	})
}

// fetchFor fetches a little each second.
func fetchFor(d time.Duration, fetch Fetch) error {
	for range d / time.Second {
		if _, err := fetch(0, make([]byte, 80), 0); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	return nil
}

func TestOneTimeoutStrandsAFollower(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.strand(new(fickle), &fickle{stage: func(ctx context.Context, _ Fetch) error { <-ctx.Done(); return ctx.Err() }})
		pass(stageIdle - time.Second)
		equal(t, g.Status(), Status{10, 2, true})
		pass(20 * time.Second)
		equal(t, h.group[2].Status().Leading, true)
	})
}

func TestLeaderStaysUnlessAnotherMayDoBetter(t *testing.T) {
	for name, stage := range map[string]func(Fetch) error{
		"full disk":    func(Fetch) error { return fmt.Errorf("write: %w", syscall.ENOSPC) },
		"interruption": func(fetch Fetch) error { return errors.Join(fetchFor(70*time.Second, fetch), errors.New("reset")) },
		"slow success": func(Fetch) error { time.Sleep(90 * time.Second); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			running(t, 3, func(t *testing.T, h *hosts) {
				g := h.strand(new(fickle), &fickle{stage: func(_ context.Context, fetch Fetch) error { return stage(fetch) }})
				pass(5 * strandedAfter)
				equal(t, g.Status(), Status{10, 2, true})
			})
		})
	}
	t.Run("follower stops", func(t *testing.T) {
		running(t, 3, func(t *testing.T, h *hosts) {
			g := h.strand(new(fickle), &fickle{stage: func(ctx context.Context, _ Fetch) error { <-ctx.Done(); return ctx.Err() }})
			pass(strandedAfter + 10*time.Second)
			h.stop(3)
			pass(strandedAfter)
			equal(t, g.Status(), Status{10, 2, true})
		})
	})
}

func TestFaultOfTheFollowerMovesTheLeadershipOncePerReplica(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.strand(new(fickle), &fickle{stage: func(context.Context, Fetch) error { return errors.New("cannot stage") }})
		pass(strandedPause / 2)
		equal(t, g.Status(), Status{10, 4, true})
	})
}

func TestFailedSendsCountInARow(t *testing.T) {
	var f snapshotSends
	start, term := time.Now(), uint64(1)
	fail := func(peer uint64, at time.Duration) time.Duration {
		return f.note(peer, term, start.Add(at))
	}
	equal(t, tuple(fail(1, 0), fail(1, time.Minute), fail(2, time.Minute)), "[0s 1m0s 0s]")
	f.forget(1)
	equal(t, tuple(fail(1, 2*time.Minute), fail(2, 2*time.Minute)), "[0s 1m0s]")
	equal(t, tuple(fail(1, 3*time.Minute+strandedGap), len(f.byPeer)), "[0s 1]")
	term++
	equal(t, fail(1, 4*time.Minute+strandedGap), "0s")
}
