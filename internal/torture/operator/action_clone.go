//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// startClone runs a copy of the cluster on the same store, and gives up a topic's records there. The
// original must keep them, and report the clone. The inspection then follows that finding's remedy.
func (o *operator) startClone(ctx context.Context) error {
	t, err := o.evictedTopic(ctx)
	if err != nil {
		return err
	}
	clone, stop, err := o.clones.Clone(o.rnd)
	if err != nil {
		return err
	}
	deletion := fmt.Sprintf(pick(o.rnd, []string{
		"topic delete %s --yes --if-exists",
		"topic alter %s -c retention.ms=1 --accept-loss",
		"topic alter %s -c remote.storage.enable=false -c remote.log.delete.on.disable=true --accept-loss",
	}), t.name)
	err = o.await(ctx, func(ctx context.Context) error {
		_, err := o.runAt(ctx, clone, strings.Fields(deletion)...)
		return err
	})
	err = cmp.Or(err, pace.Sleep(ctx, time.Duration(30+o.rnd.IntN(60))*time.Second), o.await(ctx, o.findCloneUnreported))
	if err := errors.Join(err, stop()); err != nil {
		return err
	}
	o.losses.clone = true
	return violates(deletionIsDue, cmp.Or(o.command(ctx, "cluster verify %s", t.name), o.exercise(ctx, t)))
}

func (o *operator) findCloneUnreported(ctx context.Context) error {
	if err := o.followRemedies(ctx); err == nil || !strings.Contains(err.Error(), "tiered-store-contested") {
		return errors.Join(errors.New("health does not report the clone"), err)
	}
	return nil
}
