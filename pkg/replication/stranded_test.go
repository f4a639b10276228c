package replication

import (
	"context"
	"errors"
	"testing"
	"time"
)

// fickle is a state machine whose side of a snapshot transfer can fail.
type fickle struct {
	filed
	cannotSend bool
	stage      func(context.Context) error
}

func (f *fickle) Source(manifest []byte) (Source, error) {
	if f.cannotSend {
		return nil, errors.New("cannot send")
	}
	return f.filed.Source(manifest)
}

func (f *fickle) Stage(ctx context.Context, manifest []byte, fetch Fetch, progress func(done, total int64)) error {
	if f.stage != nil {
		if err := f.stage(ctx); err != nil {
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
		pass(minStranded - time.Second)
		equal(t, g.Status(), Status{10, 2, true})
		for i := 0; g.Status().Leading && i < 70; i++ {
			pass(time.Second)
		}
		pass(10 * time.Second)
		equal(t, h.group[2].Status().Leading, true)
		equal(t, h.group[3].AppliedIndex(), h.group[2].LastIndex())
		equal(t, h.group[2].Transfer(10), ErrNotElected)
	})
}

func TestHangingTransferCountsFromItsLastProgress(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.strand(new(fickle), &fickle{stage: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }})
		pass(stageIdle - time.Second)
		equal(t, g.Status(), Status{10, 2, true})
		pass(20 * time.Second)
		equal(t, h.group[2].Status().Leading, true)
	})
}

func TestFaultOfTheFollowerSeldomMovesTheLeadership(t *testing.T) {
	broken := func() *fickle {
		return &fickle{stage: func(context.Context) error { return errors.New("cannot stage") }}
	}
	t.Run("any fault", func(t *testing.T) {
		running(t, 3, func(t *testing.T, h *hosts) {
			g := h.strand(new(fickle), broken())
			pass(30 * time.Minute)
			moves := g.Status().Term - 2
			if moves < 2 || moves > 10 {
				t.Errorf("the leadership moved %d times", moves)
			}
		})
	})
	t.Run("full disk", func(t *testing.T) {
		running(t, 3, func(t *testing.T, h *hosts) {
			tune := h.tune
			h.tune = func(c *Config) { tune(c); c.Space = criticalSpace{} }
			h.stop(1)
			h.start(1)
			g := h.strand(new(fickle), broken())
			pass(5 * minStranded)
			equal(t, g.Status(), Status{10, 2, true})
		})
	})
}

func TestFailedSendsCountInARow(t *testing.T) {
	var f failedSends
	start := time.Now()
	fail := func(peer uint64, at time.Duration) time.Duration {
		return f.note(peer, start.Add(at-time.Second), start.Add(at))
	}
	equal(t, tuple(fail(1, 0), fail(1, time.Minute), fail(2, time.Minute)), "[1s 1m1s 1s]")
	f.forget(1)
	equal(t, tuple(fail(1, 2*time.Minute), fail(2, 2*time.Minute)), "[1s 1m1s]")
	equal(t, tuple(fail(1, 3*time.Minute+strandedGap), len(f.byPeer)), "[1s 1]")
}
