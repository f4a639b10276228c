//go:build simulation

package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/torture"
)

const mirrorName = "standby"

// These actions need a torture.MirrorSite.
var (
	mirrorSteps = []action{
		{"create-mirror", (*operator).createMirror},
		{"pause-mirror", withMirror((*operator).pauseMirror)},
		{"resume-mirror", withMirror((*operator).resumeMirror)},
		{"promote-mirror", withMirror((*operator).promoteMirror)},
		{"restart-source", withMirror((*operator).restartSource)},
	}
	mirrorProcedures = []action{
		{"migrate", (*operator).migrate},
		{"fail-over", (*operator).failOver},
	}
)

// mirror is one life of the mirror. The first inspection after a promotion ends it.
type mirror struct {
	*source
	local   *kgo.Client // of the cluster under test
	cancel  context.CancelFunc
	loops   sync.WaitGroup
	failure atomic.Pointer[error] // the first one outside an inspection

	exists    bool        // its creation was confirmed
	promoting atomic.Bool // a promotion was requested
	synced    atomic.Bool // an inspection has found the copy complete
	forced    bool
	copied    map[cluster.TopicPartition]int64 // ends that an inspection has seen
	own       map[location]entry               // acknowledged local records, guarded by operator.probing
}

// fail keeps an error for the next inspection, and returns it.
func (m *mirror) fail(err error) error {
	if err != nil {
		m.failure.CompareAndSwap(nil, &err)
	}
	return err
}

// repeat calls f in the background until it fails or ctx ends.
func (m *mirror) repeat(ctx context.Context, pause time.Duration, f func(context.Context) error) {
	m.loops.Go(func() {
		for ok := true; ok; {
			ok = m.fail(f(ctx)) == nil && pace.Sleep(ctx, pause) == nil
		}
	})
}

// createMirror starts a new source. The names of the mirror and its topics are reused.
func (o *operator) createMirror(ctx context.Context) error {
	if o.mirror != nil || o.inDisaster {
		return torture.ErrNotNow
	}
	life, cancel := context.WithCancel(context.WithoutCancel(ctx))
	s, err := o.startSource(life)
	local, failed := o.producer(life, kgo.DisableIdempotentWrite(), kgo.RecordRetries(1))
	if err = cmp.Or(err, failed); err != nil {
		cancel()
		o.judge(context.WithoutCancel(ctx), "start a source", errors.Join(err, o.sources.RemoveSource()))
		return err
	}
	m := &mirror{source: s, local: local, cancel: cancel, copied: map[cluster.TopicPartition]int64{}, own: map[location]entry{}}
	o.mirror = m
	m.repeat(life, o.Stretch(100*time.Millisecond), s.round)
	m.repeat(life, o.Stretch(170*time.Millisecond), func(ctx context.Context) error {
		o.probing.Lock()
		defer o.probing.Unlock()
		return m.probe(ctx)
	})
	return o.repeatMirrorRequests(ctx)
}

// removeSource ends the mirror's source, if there is one.
func (o *operator) removeSource() error {
	if o.mirror == nil {
		return nil
	}
	o.mirror.cancel()
	o.mirror.loops.Wait()
	o.mirror = nil
	return o.sources.RemoveSource()
}

// withMirror makes a step that needs a mirror. It looks for halts first, which a promotion would hide.
func withMirror(step func(*operator, context.Context) error) func(*operator, context.Context) error {
	return func(o *operator, ctx context.Context) error {
		if o.mirror == nil || o.inDisaster {
			return torture.ErrNotNow
		}
		if status, err := o.mirrorStatus(ctx); err != nil || len(status.Topics) < len(o.mirror.topics()) {
			return cmp.Or(err, torture.ErrNotNow)
		}
		return step(o, ctx)
	}
}

func (o *operator) pauseMirror(ctx context.Context) error {
	return o.command(ctx, "mirror pause %s", mirrorName)
}

// resumeMirror may cancel a promotion, which the next inspection requests again.
func (o *operator) resumeMirror(ctx context.Context) error {
	return o.command(ctx, "mirror resume %s", mirrorName)
}

func (o *operator) restartSource(context.Context) error {
	m := o.mirror
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.fail(m.whileDown(func() error {
		time.Sleep(time.Duration(o.rnd.IntN(1<<o.rnd.IntN(15))) * time.Millisecond)
		return nil
	}))
}

// promoteMirror does not wait, so that the next faults meet the promotion. During a forced one, the
// application keeps writing to the source.
func (o *operator) promoteMirror(ctx context.Context) error {
	m := o.mirror
	if m.promoting.Load() {
		return torture.ErrNotNow
	}
	if m.forced = o.rnd.IntN(2) == 0; !m.forced {
		if err := m.stopWriting(context.WithoutCancel(ctx)); err != nil {
			return m.fail(err)
		}
	}
	return o.requestPromotion(ctx)
}

func (o *operator) requestPromotion(ctx context.Context) error {
	if err := o.promote(ctx, time.Millisecond); exitcode.Of(err) != exitcode.Unfinished {
		return err
	}
	return nil
}

// promote waits until the topics are writable. A timeout of 0 is none.
func (o *operator) promote(ctx context.Context, timeout time.Duration) error {
	o.mirror.promoting.Store(true)
	return o.command(ctx, "mirror promote %s --force=%t --yes --timeout %s", mirrorName, o.mirror.forced, timeout)
}

// repeatMirrorRequests leaves a mirror that is running, or promoted if that was requested.
func (o *operator) repeatMirrorRequests(ctx context.Context) error {
	m := o.mirror
	if m == nil {
		return nil
	}
	status, err := o.mirrorStatus(ctx)
	if err != nil && !m.exists {
		err = o.command(ctx, "mirror create %s --from %s --topics %s* --replication-factor 3", mirrorName, m.addr, o.mirroredPrefix())
	}
	if err != nil {
		return err
	}
	switch m.exists = true; {
	case status.State == "paused":
		err = o.resumeMirror(ctx)
	case !m.promoting.Load() || status.State == "promoted":
		return nil
	case status.State == "running":
		err = o.requestPromotion(ctx)
	}
	return violates(operationsEnd, errors.Join(fmt.Errorf("the mirror is %s, and waits for %q", status.State, status.Waiting), err))
}

// ensureMirror leaves a mirror that has caught up.
func (o *operator) ensureMirror(ctx context.Context) error {
	if o.mirror != nil {
		return nil
	}
	if err := o.createMirror(ctx); err != nil {
		return err
	}
	return o.inspectMirror(ctx)
}

// migrate promotes a mirror that lags.
func (o *operator) migrate(ctx context.Context) error {
	if err := o.ensureMirror(ctx); err != nil {
		return err
	}
	err := cmp.Or(o.pauseMirror(ctx), pace.Sleep(ctx, o.Stretch(time.Duration(1+o.rnd.IntN(4))*time.Second)))
	return cmp.Or(err, o.mirror.stopWriting(ctx), o.resumeMirror(ctx), violates(operationsEnd, o.promote(ctx, 0)))
}

// failOver loses the source while a copied transaction is open. The source returns for the comparison.
func (o *operator) failOver(ctx context.Context) error {
	if err := o.ensureMirror(ctx); err != nil {
		return err
	}
	m := o.mirror
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := cmp.Or(m.extendTransaction(ctx), o.awaitCopy(ctx)); err != nil {
		return err
	}
	m.forced = true
	return m.whileDown(func() error { return violates(operationsEnd, o.promote(ctx, 0)) })
}
