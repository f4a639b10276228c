package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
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

// rollbacks is a node's part in detecting rollbacks and recovering from them.
type rollbacks struct {
	n       *Node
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

// consult asks all witnesses that can be reached, before the first replica is opened.
func (r *rollbacks) consult(ctx context.Context) {
	n := r.n
	ctx, cancel := context.WithTimeout(ctx, witnessWait)
	defer cancel()
	n.host.AwaitWitnesses(ctx)
	fromEtcd := func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd }
	peers := n.peers.Peers()
	if n.hadView && n.store.View().Level.Level >= featurelevel.Integrity && (len(peers) == 0 || r.peersUp() < len(peers)) {
		_, _ = n.store.WaitFor(ctx, fromEtcd) // run asks again
	}
	r.detect()
	if fromEtcd(n.store.View()) && r.detecting {
		r.publish(ctx)
	}
}

// run works until ctx ends.
func (r *rollbacks) run(ctx context.Context) {
	tick := time.NewTicker(rollbackTick)
	defer tick.Stop()
	for {
		r.detect()
		if r.n.store.Connected() {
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

// farewell publishes the disk's last state. run has returned, and the replicas are closed.
func (r *rollbacks) farewell() {
	if now, ok := r.n.host.DiskClaim(); ok && now != r.published && r.n.store.View().Source == cluster.SourceEtcd {
		ctx, cancel := context.WithTimeout(context.Background(), farewellWait)
		defer cancel()
		r.publish(ctx)
	}
}

// detect begins to announce the disk's state once all nodes understand that.
func (r *rollbacks) detect() {
	if r.detecting || r.n.store.View().Level.Level < featurelevel.Integrity {
		return
	}
	r.detecting = true
	if err := r.n.host.DetectRollbacks(); err != nil {
		r.n.log.Debug("the detection of rollbacks begins when the disk takes a write", "err", err)
	}
}

func (r *rollbacks) peersUp() int { return backend{r.n}.reached() - 1 }

// due reports whether the disk's state is to be published now.
func (r *rollbacks) due(now time.Time) bool {
	pause := witnessedPause
	if r.peersUp() >= 2 {
		r.alone = time.Time{}
	} else {
		if r.alone.IsZero() {
			r.alone = now
		}
		pause = min(max(now.Sub(r.alone)/60, minUnwitnessedPause), maxUnwitnessedPause)
	}
	claim, ok := r.n.host.DiskClaim()
	if claim.Era != r.published.Era || claim.Run != r.published.Run {
		pause = rollbackTick
	}
	return ok && claim != r.published && now.Sub(r.publishedAt) >= pause
}

// publish compares the disk with what etcd has seen of it, and replaces that.
func (r *rollbacks) publish(ctx context.Context) {
	var claim replication.DiskClaim
	err := r.n.store.ExchangeDiskMarks(ctx, r.n.ID(), func(seen []replication.DiskClaim) (_ replication.DiskClaim, ok bool) {
		r.n.host.CheckDisk("etcd", seen)
		claim, ok = r.n.host.DiskClaim()
		return claim, ok
	})
	r.publishedAt = time.Now()
	if err != nil {
		r.n.log.Debug("the state of the disk is not published", "err", err)
		return
	}
	r.published = claim
}

// guide tells the host which replicas are newer than its last rollback, and whether an
// operator has accepted a loss since.
func (r *rollbacks) guide(ctx context.Context) {
	n := r.n
	id, bounded := n.host.Rollback()
	if id == 0 || bounded && len(r.recovering()) == 0 {
		return
	}
	if r.present.rollback != id {
		next, revision, err := n.store.NextReplicaID(ctx)
		if err != nil {
			n.log.Debug("the recovery from a rollback waits for etcd", "err", err)
			return
		}
		r.present = present{id, next, revision}
		n.reportSoon()
	}
	v := r.applied.Load()
	if v == nil || v.Source != cluster.SourceEtcd || max(v.ReplicaIDs.Next, 1) < r.present.nextReplica {
		return
	}
	n.host.BoundRollback(id, uint64(r.present.nextReplica))
	for _, op := range v.Ops {
		if op.Kind == cluster.OpAcceptRollback && op.State == cluster.OpDone && op.CreateRevision > r.present.revision {
			n.host.AcceptLoss(id)
		}
	}
}

// recovering returns the assigned replicas that have not recovered from a rollback, sorted.
func (r *rollbacks) recovering() (replicas []uint64) {
	if id, _ := r.n.host.Rollback(); id == 0 {
		return nil
	}
	v := r.n.store.View()
	for _, o := range r.n.replicas.all() {
		g := o.p.Group()
		if !g.RolledBack() && !errors.Is(g.Halted(), replication.ErrRolledBack) {
			continue
		}
		a := v.Assignments[cluster.TopicPartition{Topic: o.topic, Partition: o.id.index}]
		if slices.Contains(replicaIDs(a.Replicas), o.replica) {
			replicas = append(replicas, o.replica)
		}
	}
	slices.Sort(replicas)
	return replicas
}

// readiness holds back whoever reverts one node after another until this one has
// recovered. It gives up after Config.RebuildTimeout: the recovery may be waiting for a
// node that is started only when this one is ready.
func (r *rollbacks) readiness() error {
	left := len(r.recovering())
	if left == 0 {
		return nil
	}
	id, _ := r.n.host.Rollback()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.noticed != id {
		r.noticed, r.since = id, r.n.now()
	}
	if r.n.now().Sub(r.since) > r.n.cfg.RebuildTimeout {
		return nil
	}
	return fmt.Errorf("the data directory was rolled back, and %d replicas are recovering", left)
}
