package rollback

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/pkg/replication"
)

// The peers detect a data directory that was replaced by an older copy
// (pkg/replication). This file makes etcd a further witness, and gives a recovery the
// facts that only the cluster's metadata has. See docs/adr/0033.

const (
	// witnessWait is how long a start waits for etcd while a peer can't be reached.
	witnessWait = 2 * time.Second
	// farewellWait bounds the last publication, when the node stops.
	farewellWait = 500 * time.Millisecond

	rollbackTick = 250 * time.Millisecond

	// While two peers witness the disk, etcd adds little, and it keeps every write.
	witnessedPause      = 10 * time.Minute
	minUnwitnessedPause = time.Second
	maxUnwitnessedPause = time.Minute
)

// Watcher is a node's part in detecting rollbacks and recovering from them.
type Watcher struct {
	Options
	applied atomic.Pointer[cluster.View] // the last view that the replicas follow

	// These belong to run.
	detecting   bool
	published   replication.DiskClaim
	publishedAt time.Time
	alone       time.Time // since when fewer than two peers are up
	present     present

	mu      sync.Mutex
	noticed uint64 // the last rollback that readiness has seen
	since   time.Time
}

// present is the state of etcd at some time after a rollback was detected.
type present struct {
	rollback    uint64
	nextReplica int64
	revision    int64
}

// Consult asks all witnesses that can be reached, before the first replica is opened.
func (r *Watcher) Consult(ctx context.Context) {
	ctx, cancel := dial.WithTimeout(ctx, witnessWait)
	defer cancel()
	r.Host.AwaitWitnesses(ctx)
	fromEtcd := func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd }
	peers := r.Peers.Peers()
	if r.HadView && r.Store.View().Level.Level >= featurelevel.Integrity && (len(peers) == 0 || r.peersUp() < len(peers)) {
		_, _ = r.Store.WaitFor(ctx, fromEtcd) // run asks again
	}
	r.detect()
	if fromEtcd(r.Store.View()) && r.detecting {
		r.publish(ctx)
	}
}

// Run works until ctx ends.
func (r *Watcher) Run(ctx context.Context) {
	tick := time.NewTicker(rollbackTick)
	defer tick.Stop()
	for {
		r.detect()
		if r.Store.Connected() {
			if r.due(time.Now()) {
				r.publish(ctx)
			}
			r.guide(ctx)
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// PublishLast publishes the disk's last state. run has returned, and the replicas are closed.
func (r *Watcher) PublishLast() {
	if now, ok := r.Host.DiskClaim(); ok && now != r.published && r.Store.View().Source == cluster.SourceEtcd {
		ctx, cancel := context.WithTimeout(context.Background(), farewellWait)
		defer cancel()
		r.publish(ctx)
	}
}

// detect begins to announce the disk's state once all nodes understand that.
func (r *Watcher) detect() {
	if r.detecting || r.Store.View().Level.Level < featurelevel.Integrity {
		return
	}
	r.detecting = true
	if err := r.Host.DetectRollbacks(); err != nil {
		r.Logger.Debug("the detection of rollbacks begins when the disk takes a write", "err", err)
	}
}

func (r *Watcher) peersUp() int { return r.Peers.Reached() - 1 }

// due reports whether the disk's state is to be published now.
func (r *Watcher) due(now time.Time) bool {
	pause := witnessedPause
	if r.peersUp() >= 2 {
		r.alone = time.Time{}
	} else {
		if r.alone.IsZero() {
			r.alone = now
		}
		pause = min(max(now.Sub(r.alone)/60, minUnwitnessedPause), maxUnwitnessedPause)
	}
	claim, ok := r.Host.DiskClaim()
	if claim.Era != r.published.Era || claim.Run != r.published.Run {
		pause = rollbackTick
	}
	return ok && claim != r.published && now.Sub(r.publishedAt) >= pause
}

// publish compares the disk with what etcd has seen of it, and replaces that.
func (r *Watcher) publish(ctx context.Context) {
	var claim replication.DiskClaim
	err := r.Store.ExchangeDiskMarks(ctx, r.Self, func(seen []replication.DiskClaim) (_ replication.DiskClaim, ok bool) {
		r.Host.CheckDisk("etcd", seen)
		claim, ok = r.Host.DiskClaim()
		return claim, ok
	})
	r.publishedAt = time.Now()
	if err != nil {
		r.Logger.Debug("the state of the disk is not published", "err", err)
		return
	}
	r.published = claim
}

// guide tells the host which replicas are newer than its last rollback, and whether an
// operator has accepted a loss since.
func (r *Watcher) guide(ctx context.Context) {
	id, bounded := r.Host.Rollback()
	if id == 0 || bounded && len(r.Recovering()) == 0 {
		return
	}
	if r.present.rollback != id {
		next, revision, err := r.Store.NextReplicaID(ctx)
		if err != nil {
			r.Logger.Debug("the recovery from a rollback waits for etcd", "err", err)
			return
		}
		r.present = present{id, next, revision}
		r.ReportSoon()
	}
	v := r.applied.Load()
	if v == nil || v.Source != cluster.SourceEtcd || max(v.ReplicaIDs.Next, 1) < r.present.nextReplica {
		return
	}
	r.Host.BoundRollback(id, uint64(r.present.nextReplica))
	for _, op := range v.Ops {
		if op.Kind == cluster.OpAcceptRollback && op.State == cluster.OpDone && op.CreateRevision > r.present.revision {
			r.Host.AcceptLoss(id)
		}
	}
}

// Recovering returns the replicas that have not recovered from a rollback, sorted. It includes those
// that a move is taking away, because they vote until the move ends.
func (r *Watcher) Recovering() (replicas []uint64) {
	if id, _ := r.Host.Rollback(); id == 0 {
		return nil
	}
	v := r.Store.View()
	for _, o := range r.Replicas.Replicas() {
		g := o.Group()
		if !g.RolledBack() && !errors.Is(g.Halted(), replication.ErrRolledBack) {
			continue
		}
		if placed, _ := v.RaftGroup(o.RaftGroup); placed.Has(o.ID) || slices.Contains(replica.ReplicaIDs(placed.Former), o.ID) {
			replicas = append(replicas, o.ID)
		}
	}
	slices.Sort(replicas)
	return replicas
}

// Readiness holds back whoever reverts one node after another until this one has
// recovered. It gives up after Config.RebuildTimeout: the recovery may be waiting for a
// node that is started only when this one is ready.
func (r *Watcher) Readiness() error {
	left := len(r.Recovering())
	if left == 0 {
		return nil
	}
	id, _ := r.Host.Rollback()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.noticed != id {
		r.noticed, r.since = id, r.Now()
	}
	if r.Now().Sub(r.since) > r.RebuildTimeout {
		return nil
	}
	return fmt.Errorf("the data directory was rolled back, and %d replicas are recovering", left)
}

// Options configure a Watcher.
type Options struct {
	Self           int32
	RebuildTimeout time.Duration // how long recovering replicas keep the node from being ready
	HadView        bool          // the node has been part of the cluster before

	Store    *cluster.Store
	Host     *replication.Host
	Peers    *peers.Directory
	Replicas *replica.Manager
	Logger   *slog.Logger
	Now      func() time.Time
	// ReportSoon has the node's status written.
	ReportSoon func()
}

// New does nothing yet.
func New(opts Options) *Watcher { return &Watcher{Options: opts} }

// NoteApplied says that the replicas of a view were opened.
func (r *Watcher) NoteApplied(v *cluster.View) { r.applied.Store(v) }
