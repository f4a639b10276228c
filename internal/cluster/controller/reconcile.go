package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/pkg/election"
)

const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
	// forgetInterval is how often old tombstones are looked for while nothing
	// else happens.
	forgetInterval = time.Hour
	// After fullPlanInterval, the next plan visits all partitions again.
	fullPlanInterval = 10 * time.Minute
	viewTimeout      = 10 * time.Second
	// A plan that took long is followed by a rest of planShare times as long, but
	// of maxRest at most: nodes report at any time.
	planShare = 10
	maxRest   = time.Second
)

// Run is one term of the winner. It returns nil when ctx or the leadership
// ends, and ErrFenced when etcd refused it because another node has won.
func Run(ctx context.Context, l *election.Leadership, store *cluster.Store, opts Options, logger *slog.Logger) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(l.Context(), func() { cancel(l.Err()) })
	defer stop()
	t := &term{
		token: l.Token, store: store, logger: logger, valid: l.Valid,
		fenced: store.Fenced(l.Token), blocked: map[string]bool{}, opts: opts,
		away: map[int32]time.Time{}, written: map[string]time.Time{}, created: map[cluster.RaftGroupID]time.Time{}, ages: ages{},
		baselines: baselines{},
	}
	logger.Info("this node is the controller", "key", l.Token.Key, "revision", l.Token.CreateRevision)
	err := t.run(ctx)
	if cause := l.Err(); errors.Is(cause, election.ErrExpired) || errors.Is(cause, election.ErrLeaseGone) || errors.Is(cause, election.ErrKeyLost) {
		t.confirm(context.WithoutCancel(ctx))
	}
	logger.Info("this node is no longer the controller", "cause", context.Cause(ctx), "err", err)
	return err
}

type term struct {
	token   election.Token
	store   *cluster.Store
	logger  *slog.Logger
	valid   func() bool
	fenced  *cluster.Fenced
	opts    Options
	blocked map[string]bool // what is blocked and has been logged
	// away is since when nodes that hold replicas are not registered, as far as
	// this term has seen.
	away    map[int32]time.Time
	written map[string]time.Time              // when operations were written
	created map[cluster.RaftGroupID]time.Time // see Facts.Created

	baselines baselines

	index    *index
	indexed  time.Time // when it was new
	patience patience
	settles  time.Duration // until the balancer may run; 0: it may
	ages     ages
	matures  time.Duration // until a shard is no longer young; 0: none is
}

func (t *term) run(ctx context.Context) error {
	wake, cancel := t.store.SubscribeTo(cluster.Layout | cluster.Reports)
	defer cancel()
	urgent, cancelUrgent := t.store.SubscribeTo(cluster.TopicSettings) // a new topic counts as such a change
	defer cancelUrgent()
	defer jobs.Controller.Note(t.opts.Board, t, nil)
	defer jobs.Blocked.Note(t.opts.Board, t, nil)
	defer jobs.SpaceMissing.Note(t.opts.Board, t, nil)
	backoff := pace.Backoff{Min: minBackoff, Max: maxBackoff}
	for ctx.Err() == nil && t.valid() {
		wait, began := forgetInterval, time.Now()
		if view := t.store.View(); t.ready(view) {
			jobs.Controller.Begin(t.opts.Board, t)
			rev, err := t.round(ctx, view)
			jobs.Controller.Note(t.opts.Board, t, err)
			switch {
			case ctx.Err() != nil:
				return nil
			case errors.Is(err, cluster.ErrFenced):
				return err
			case err != nil:
				t.logger.Warn("the controller's round failed, retrying", "err", err)
				_ = pace.Sleep(ctx, pace.Jitter(backoff.Next())) // the loop looks at ctx
				continue
			case rev > 0:
				backoff.Reset()
				t.await(ctx, rev)
				continue
			}
			backoff.Reset()
			wait = t.nap(view, time.Now())
			select {
			case <-ctx.Done():
			case <-urgent:
			case <-time.After(min(planShare*time.Since(began), maxRest)):
			}
		}
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
		case <-wake:
		case <-timer.C:
		}
		timer.Stop()
	}
	return nil
}

// ready says whether a view may be acted on: it is etcd's, nothing is frozen,
// and it shows this leadership, and with it all that was written before.
func (t *term) ready(view *cluster.View) bool {
	return view.Source == cluster.SourceEtcd && view.Frozen == "" &&
		view.Winner != nil && view.Winner.Key == t.token.Key && view.Winner.CreateRevision == t.token.CreateRevision
}

// round plans and writes once. rev is 0 when there was nothing to write.
func (t *term) round(ctx context.Context, view *cluster.View) (rev int64, err error) {
	if rev, err := t.fenced.RewriteHandWritten(ctx, view); rev > 0 || err != nil {
		return rev, err
	}
	if rev, err := t.fenced.StoreInherited(ctx, view); rev > 0 || err != nil {
		return rev, err
	}
	var changes []Change
	blocked := map[string]bool{}
	var obstacle error
	var shortage jobs.Failure
	now := time.Now()
	t.watchAway(view, now)
	maps.DeleteFunc(t.created, func(_ cluster.RaftGroupID, at time.Time) bool { return now.Sub(at) >= firstElectionTimeout })
	maps.DeleteFunc(t.written, func(id string, _ time.Time) bool { _, exists := view.Ops[id]; return !exists })
	if now.Sub(t.indexed) >= fullPlanInterval {
		t.index, t.indexed = newIndex(), now
	}
	t.baselines.update(view, now)
	facts := Facts{Options: t.opts, Now: now, Away: t.away, Written: t.written, Created: t.created, index: t.index, baselines: t.baselines}
	if t.opts.Time != nil {
		facts.Reached, facts.ClusterNow = t.opts.Time()
	}
	if t.opts.SystemTopics != nil {
		facts.Replicas = t.opts.SystemTopics(view)
	}
	t.settles = t.patience.waits(view, now)
	facts.Young, t.matures = t.ages.young(view, now)
	facts.Unsettled = t.settles > 0
	planned, balanced := plan(view, facts)
	if balanced {
		t.patience.balanced()
	}
	for _, c := range append(planned, t.forget(view, facts.reached())...) {
		if c.Kind != cluster.Blocked {
			changes = append(changes, c)
			continue
		}
		if c.LacksRoom > 0 {
			shortage = jobs.Failure{Err: errors.New(c.Reason), Amount: int64(c.LacksRoom), Advice: health.SpaceRemedy(view)}
		}
		line := c.String()
		if blocked[line] = true; obstacle == nil {
			obstacle = errors.New(line)
		}
		if !t.blocked[line] {
			t.logger.Warn("blocked", factsOf(c)...)
		}
	}
	t.blocked = blocked
	jobs.Blocked.Note(t.opts.Board, t, obstacle)
	jobs.SpaceMissing.Report(t.opts.Board, t, shortage)
	if len(changes) == 0 {
		return 0, nil
	}
	for _, c := range changes {
		if c.Kind == cluster.PlaceShard {
			t.created[c.RaftGroup.ID] = now // Apply may write it and still fail
		}
		if c.Kind == cluster.WriteOp && c.Op.State == view.Ops[c.OpID].State || c.Kind == cluster.Follow {
			t.logger.Debug("progress", factsOf(c)...)
			continue
		}
		t.logger.Info("decided", append([]any{"change", c.Kind.String()}, factsOf(c)...)...)
	}
	rev, err = t.fenced.Apply(ctx, changes)
	t.reportFenced(err, "changes", len(changes), "first", changes[0].String())
	if err != nil {
		return rev, fmt.Errorf("apply %d changes: %w", len(changes), err)
	}
	for _, c := range changes {
		if c.Kind == cluster.WriteOp {
			t.written[c.OpID] = now
		}
	}
	return rev, nil
}

// forget is Forget without the tombstones that still have to be purged.
func (t *term) forget(view *cluster.View, now time.Time) []Change {
	return slices.DeleteFunc(Forget(view, now), func(c Change) bool {
		tombstone := view.Deleted[c.TopicID]
		return tombstone.Tiered && (t.opts.Purged == nil || !t.opts.Purged(c.TopicID, tombstone))
	})
}

// watchAway notes which nodes that hold replicas are not registered.
func (t *term) watchAway(view *cluster.View, now time.Time) {
	missing := map[int32]bool{}
	for a := range view.RaftGroups() {
		for _, r := range a.Replicas {
			if _, up := view.Nodes[r.Node]; !up {
				missing[r.Node] = true
			}
		}
	}
	for id := range t.away {
		if missing[id] {
			continue
		}
		if _, up := view.Nodes[id]; up {
			t.logger.Info("a node is back", "node", id)
		}
		delete(t.away, id)
	}
	for id := range missing {
		if _, known := t.away[id]; !known {
			t.away[id] = now
			t.logger.Warn("a node that holds replicas is down", "node", id, "rebuilt_after", t.opts.RebuildDelay)
		}
	}
}

// nap is how long nothing has to be looked at unless the view changes: until a
// node has been away for long enough, or an operation may be written again.
func (t *term) nap(view *cluster.View, now time.Time) time.Duration {
	nap := forgetInterval
	for _, op := range view.Ops {
		if !op.State.Final() {
			nap = opWriteInterval
		}
	}
	for _, a := range view.Shards {
		if a.Split != nil {
			nap = opWriteInterval
		}
	}
	nap = min(nap, cmp.Or(t.settles, nap), cmp.Or(t.matures, nap))
	for _, since := range t.away {
		if left := since.Add(restartGrace).Sub(now); left > 0 {
			nap = min(nap, left)
		}
		if left := since.Add(t.opts.RebuildDelay).Sub(now); t.opts.RebuildDelay >= 0 && left > 0 {
			nap = min(nap, left)
		}
	}
	return nap
}

// confirmTimeout bounds the last transaction of a term that has ended.
const confirmTimeout = 2 * time.Second

// confirm sends a transaction that changes nothing with the token of a
// leadership that was lost by its lease: the log then says that etcd refuses
// it, and who has won.
func (t *term) confirm(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	t.reportFenced(t.fenced.Probe(ctx), "changes", 0)
}

// reportFenced logs a transaction that etcd refused because of its token.
func (t *term) reportFenced(err error, kv ...any) {
	var fenced *cluster.FencedError
	if !errors.As(err, &fenced) {
		return
	}
	winner, node := int64(0), int32(0)
	if fenced.Winner != nil {
		winner, node = fenced.Winner.CreateRevision, fenced.Winner.Node
	}
	t.logger.Warn("transaction refused: this node is no longer the controller",
		append(kv, "token_revision", fenced.Token.CreateRevision, "winner", node, "winner_revision", winner)...)
}

// factsOf are a change's keys for the log.
func factsOf(c Change) []any {
	switch {
	case c.Kind == cluster.Forget:
		return []any{"topic_id", c.TopicID, "reason", c.Reason}
	case c.Kind == cluster.WriteOp:
		return opFacts(c)
	case c.Kind == cluster.ForgetOp:
		return []any{"op", c.OpID}
	case c.Kind == cluster.WriteWish || c.Kind == cluster.DropWish:
		return []any{"node", c.Node, "state", c.Wish.State}
	case c.Kind == cluster.Raise:
		return []any{"level", c.Level.Level, "reason", c.Reason}
	case c.RaftGroup.ID != cluster.RaftGroupID{}:
		return c.RaftGroup.ID.LogAttrs(placementFacts(c)...)
	case c.TP.Topic == "":
		return []any{"reason", c.Reason}
	case c.Kind == cluster.Enlarge:
		return []any{"topic", c.TP.Topic, "replicas", c.Topic.ReplicationFactor, "reason", c.Reason}
	case c.TP.Partition < 0:
		return []any{"topic", c.TP.Topic, "reason", c.Reason}
	}
	kv := []any{"topic", c.TP.Topic, "partition", c.TP.Partition}
	if c.Assignment.Shard != 0 {
		kv = append(kv, "shard", c.Assignment.Shard)
	}
	return append(kv, placementFacts(c)...)
}

func placementFacts(c Change) (kv []any) {
	if p := c.Placement(); p != nil {
		kv = append(kv, "replicas", cluster.FormatReplicas(p.Replicas), "generation", p.Generation)
	}
	if c.Reason != "" {
		kv = append(kv, "reason", c.Reason)
	}
	return kv
}

func opFacts(c Change) []any {
	kv := []any{"op", c.OpID, "kind", c.Op.Kind, "state", c.Op.State}
	switch c.Op.Kind {
	case cluster.OpRaise, cluster.OpAcceptRollback, cluster.OpMerge:
	case cluster.OpReplicationFactor:
		kv = append(kv, "topic", c.Op.Topic, "replicas", c.Op.ReplicationFactor)
	case cluster.OpMove, cluster.OpTransfer:
		if c.Op.Shard != 0 {
			kv = append(kv, "shard", c.Op.Shard)
		} else {
			kv = append(kv, "topic", c.Op.Topic, "partition", c.Op.Partition)
		}
	default:
		kv = append(kv, "node", c.Op.Node)
	}
	if p := c.Op.Progress; p != nil {
		kv = append(kv, "done", p.Done, "total", p.Total)
	}
	if c.Reason != "" {
		kv = append(kv, "reason", c.Reason)
	}
	return kv
}

// await waits until the view contains a revision, or for long enough: a plan
// on an old view is refused, not wrong.
func (t *term) await(ctx context.Context, rev int64) {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	t.store.WaitFor(ctx, func(v *cluster.View) bool { return v.Revision >= rev || v.Frozen != "" })
}
