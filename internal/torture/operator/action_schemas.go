package operator

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/torture"
)

// The eras of a single cluster's registrations, beside safeEra.
const (
	disasterEra = iota // a recovery, a rollback or the deletion of the topic may lose them
	restoreEra         // they overlap a restore, and must stay if that succeeds
)

// registerSchemas registers and reads through several nodes at once.
func (o *operator) registerSchemas(ctx context.Context) error {
	era := safeEra
	if o.inDisaster {
		era = disasterEra
	}
	return o.useRegistry(ctx, era, 0)
}

// useRegistry records a violation, because a step's error is ignored. Each client waits up to pause before a request.
func (o *operator) useRegistry(ctx context.Context, era int, pause time.Duration) error {
	var clients sync.WaitGroup
	errs := make([]error, 3)
	for i := range errs {
		call, rnd := registryAt(o.HTTP(), pick(o.rnd, o.Nodes()).HTTPAddr()), rand.New(rand.NewPCG(o.rnd.Uint64(), 0))
		clients.Go(func() {
			for n := 0; n < 4 && errs[i] == nil && pace.Sleep(ctx, upTo(rnd, pause+1)) == nil; n++ {
				if errs[i] = o.schemas.register(ctx, call, rnd, era); errs[i] == nil && era == safeEra {
					errs[i] = o.schemas.probe(ctx, call, rnd)
				}
			}
		})
	}
	clients.Wait()
	err := errors.Join(errs...)
	if errors.As(err, new(violation)) {
		o.judge(context.WithoutCancel(ctx), "register-schemas", err)
	}
	return err
}

// restoreSchemas goes back to a backup of the registry, while clients register.
func (o *operator) restoreSchemas(ctx context.Context) (err error) {
	if len(o.schemas.all()) == 0 {
		return torture.ErrNotNow
	}
	dir, err := os.MkdirTemp("", "raftsman-operator-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := o.run(ctx, "backup", "create", dir, config.SchemasTopic, "--no-groups"); err != nil {
		return err
	}
	restore := func() error {
		return o.run(ctx, "backup", "restore", dir, "--no-groups", "--replication-factor", "3")
	}
	if err := errors.Join(o.useRegistry(ctx, disasterEra, 0), o.deleteSchemas(ctx)); err != nil {
		return err
	}
	var restoring sync.WaitGroup
	var refused error
	restoring.Go(func() { refused = restore() })
	_ = o.useRegistry(ctx, restoreEra, moment(o.rnd)) // the registry is unavailable during a restore
	if restoring.Wait(); refused != nil {             // a client was first
		err = errors.Join(o.deleteSchemas(ctx), restore())
	}
	if err != nil {
		return err
	}
	return o.verifySchemas(ctx, func(era int) bool { return era == disasterEra || refused != nil })
}

func (o *operator) deleteSchemas(ctx context.Context) error {
	return errors.Join(o.command(ctx, "topic config set %s %s=false", config.SchemasTopic, config.DeletionProtection), o.command(ctx, "topic delete %s --yes", config.SchemasTopic))
}

func (o *operator) verifySchemas(ctx context.Context, lost func(era int) bool) error {
	var all []registryCall
	for _, n := range o.Nodes() {
		all = append(all, registryAt(o.HTTP(), n.HTTPAddr()))
	}
	return o.await(ctx, func(ctx context.Context) error { return o.schemas.verify(ctx, lost, all...) })
}
