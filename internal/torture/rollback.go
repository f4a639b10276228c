package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"
)

// Machine is a node whose disk can be reverted to a snapshot.
type Machine interface {
	fmt.Stringer
	// Halt ends the node, by force if hard and if that is possible. Start starts it again.
	Halt(hard bool, rnd *rand.Rand) error
	Start() error
	// Snapshot copies the disk. It returns ErrNotNow for a node that runs and can't be copied so.
	Snapshot(rnd *rand.Rand) (Snapshot, error)
}

// Snapshot is a copy of a Machine's disk.
type Snapshot interface {
	// Restore replaces the disk of the halted node.
	Restore() error
	// Discard frees the copy, whether it was restored or not.
	Discard() error
}

// reverter is a target whose nodes are Machines.
type reverter interface{ machines() []Machine }

// rollback reverts disks to older snapshots.
type rollback struct {
	*run
	rnd       *rand.Rand
	halted    map[Machine]bool
	snapshots map[Machine]Snapshot
}

func (r *run) rollbackFault(t reverter) fault {
	return fault{name: "rollback", alone: true, begin: func(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
		all := t.machines()
		if len(all) < 3 || r.target.died() != nil || r.recovered(ctx) != nil {
			return "", nil, ErrNotNow
		}
		rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		b := rollback{run: r, rnd: rnd, halted: make(map[Machine]bool), snapshots: make(map[Machine]Snapshot)}
		what, do := fmt.Sprintf("of %s, while %s is behind and %s is down", all[0], all[1], all[2]), b.inMajority
		if rnd.IntN(3) == 0 {
			what, do = "of one node after another", b.inTurn
		}
		err := do(ctx, all)
		if ctx.Err() != nil {
			err = nil // the run is over, and judges what it finds
		}
		for _, m := range all {
			err = errors.Join(err, b.start(m))
			if s := b.snapshots[m]; s != nil {
				err = errors.Join(err, s.Discard())
			}
		}
		// A node that does not recover ends the run, which only the end of a fault can do.
		return what, func() error { return errors.Join(err, b.settle(ctx)) }, nil
	}}
}

// inMajority reverts a node that has acknowledged records together with only one other, and
// starts it beside the node that lacks them. If those two elect a leader, the records are lost.
func (b rollback) inMajority(ctx context.Context, all []Machine) error {
	reverted, behind, witness := all[0], all[1], all[2]
	if err := b.snapshot(ctx, reverted); err != nil {
		return err
	}
	if b.rnd.IntN(2) == 0 { // otherwise only etcd may know of the later writes
		b.load(ctx, time.Second)
	}
	if err := b.halt(behind); err != nil {
		return err
	}
	b.load(ctx, 3*time.Second)
	if err := errors.Join(b.halt(witness), b.halt(reverted), ctx.Err()); err != nil {
		return err
	}
	if err := errors.Join(b.snapshots[reverted].Restore(), b.start(reverted), b.start(behind)); err != nil {
		return err
	}
	b.load(ctx, 4*time.Second)
	return nil
}

// inTurn reverts all nodes, each when the one before says that it is ready.
func (b rollback) inTurn(ctx context.Context, all []Machine) error {
	for _, m := range all {
		if err := b.snapshot(ctx, m); err != nil {
			return err
		}
	}
	b.load(ctx, 2*time.Second)
	for _, m := range all {
		if err := errors.Join(b.halt(m), ctx.Err()); err != nil {
			return err
		}
		if err := errors.Join(b.snapshots[m].Restore(), b.start(m), b.settle(ctx)); err != nil {
			return err
		}
	}
	return nil
}

// snapshot copies a node's disk, while it runs or between a stop and a start.
func (b rollback) snapshot(ctx context.Context, m Machine) (err error) {
	if b.rnd.IntN(2) == 0 {
		if b.snapshots[m], err = m.Snapshot(b.rnd); !errors.Is(err, ErrNotNow) {
			return err
		}
	}
	if err := b.halt(m); err != nil {
		return err
	}
	if b.snapshots[m], err = m.Snapshot(b.rnd); err != nil {
		return err
	}
	return errors.Join(b.start(m), b.settle(ctx))
}

func (b rollback) halt(m Machine) error {
	err := m.Halt(b.rnd.IntN(2) == 0, b.rnd)
	b.halted[m] = err == nil
	return err
}

func (b rollback) start(m Machine) error {
	if !b.halted[m] {
		return nil
	}
	delete(b.halted, m)
	return m.Start()
}

// load lets the clients write for a while.
func (b rollback) load(ctx context.Context, d time.Duration) { wait(ctx, b.stretch(d)) }

// settle waits until the cluster has recovered, unless the run ends before.
func (b rollback) settle(ctx context.Context) error {
	err := b.until(ctx, b.Recovery, func() error { return b.recovered(ctx) })
	if err == nil || ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("the cluster has not recovered from a rollback within %s: %w", b.Recovery, errors.Join(err, b.target.died()))
}

// recovered says which node is not ready, or which replica is not in sync.
func (r *run) recovered(ctx context.Context) error {
	for _, addr := range r.target.http() {
		asking, cancel := context.WithTimeout(ctx, httpTimeout)
		resp, err := request(asking, r.web, http.MethodGet, addr, "/readyz", nil)
		if err == nil {
			err = resp.Body.Close()
		}
		if cancel(); err != nil {
			return err
		}
	}
	return r.whole(ctx)
}
