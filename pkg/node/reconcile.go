package node

import (
	"context"
	"maps"
	"time"

	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/pkg/replication"
)

// reconcile follows the view: peers, replicas, leaders.
func (n *Node) reconcile(ctx context.Context) {
	changed, cancel := n.store.Subscribe()
	defer cancel()
	retry := time.NewTicker(time.Second)
	defer retry.Stop()
	var last *cluster.View
	var deletedAt time.Time
	pending := true
	for {
		n.turns.Beat("reconcile", watchdog.ReconcileTimeout)
		v := n.store.View()
		if err := fits(v); err != nil && (last == nil || v.Level != last.Level) {
			// Whoever has written the key may have meant another number: that stops no node.
			n.log.Error("the cluster's feature level is higher than this binary supports", "do", "upgrade this node before you restart it", "err", err)
		}
		n.host.Net().SetLevel(v.Level.Level)
		if v != last || pending {
			pending = n.applyView(ctx, last, v, pending)
			if v.Differs(last, cluster.Layout) && hasDeletion(last, v) {
				deletedAt = time.Now()
			}
			if v.Differs(last, cluster.Layout|cluster.Reports) && time.Since(deletedAt) < lateLeaders {
				n.forgetLeaders(last, v)
			}
			last = v
			n.applied.Store(v.Revision)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-n.scan:
			pending = true
		case <-retry.C:
			n.checkReady()
			n.peers.Save(n.clock.Saved())
		}
	}
}

// applyView does the work that the changes since the last view call for, or all of it with rescan. It
// reports whether work is pending.
func (n *Node) applyView(ctx context.Context, last, v *cluster.View, rescan bool) (pending bool) {
	routing := rescan || v.Differs(last, cluster.Layout|cluster.Reports)
	if n.peers.Update(v); routing {
		n.host.Net().Refresh()
	}
	if rescan {
		pending = n.replicas.Reconcile(ctx, v)
	} else {
		pending = n.replicas.Follow(ctx, last, v)
	}
	n.rollbacks.NoteApplied(v)
	if v.Differs(last, cluster.Layout|cluster.TopicSettings) {
		applyThrottles(n.replicas.Configs(v), v.Topics, n.host.SetMoveRates)
	}
	if v != last {
		n.admin.NoteView(v)
	}
	switch {
	case (rescan || v.Differs(last, cluster.Layout)) && v.Source != cluster.SourceNone:
		n.settle()
	case routing:
		n.checkReady()
		n.changes.Notify()
	case v.Differs(last, cluster.Clients):
		n.changes.NotifyOf() // fetch sessions and coordinators check their access again
	}
	return pending
}

// onStatus comes from a replica whose leadership changed; it must not block.
func (n *Node) onStatus(id peers.PartitionID, replica uint64, s replication.Status) {
	n.leaders.Set(id, replica, s.Term, s.Leading)
	n.changes.NotifyOf(id) // a follower that hears of its leader from raft tells its clients
}

// onShardStatus is onStatus for a shard.
func (n *Node) onShardStatus(id cluster.RaftGroupID, replica uint64, s replication.Status) {
	n.leaders.SetShard(id, replica, s.Term, s.Leading)
	n.changes.NotifyOf() // requests may be waiting for a partition that the shard has not added yet
}

// wake makes everybody look again.
func (n *Node) wake() {
	n.changes.Notify()
	n.reportSoon()
}

// wakeFor is wake where nothing but the leaders of some partitions has changed.
func (n *Node) wakeFor(ids []peers.PartitionID) {
	n.changes.NotifyOf(ids...)
	n.reportSoon()
}

// rescan has reconcile look at the replicas again.
func (n *Node) rescan() {
	select {
	case n.scan <- struct{}{}:
	default:
	}
}

// reportSoon has this node's status written if it has changed.
func (n *Node) reportSoon() { n.registrar.ReportSoon() }

// lateLeaders is for how long after a deletion peers may still announce leaders of what was deleted. Later
// announcements are dropped with the next deletion.
const lateLeaders = 30 * time.Second

// hasDeletion reports whether a topic or shard may have been deleted since the last view.
func hasDeletion(last, v *cluster.View) bool {
	if last == nil {
		return true
	}
	for name := range v.Topics.ChangedSince(last.Topics) {
		if old, existed := last.Topics.Lookup(name); existed && old.ID != v.Topics.Get(name).ID {
			return true
		}
	}
	return !maps.EqualFunc(last.Deleted, v.Deleted, func(a, b cluster.Tombstone) bool { return a.ModRevision == b.ModRevision })
}

// forgetLeaders drops what is known of the topics that are gone since the last view. A
// topic that was in neither may be new: the peers tell of it before this node sees it.
func (n *Node) forgetLeaders(last, v *cluster.View) {
	if v.Source == cluster.SourceNone {
		return
	}
	exists := peers.Survivors(last, v)
	n.leaders.Forget(exists)
	n.verifier.Forget(exists)
	n.partitionMetrics.ForgetTopics(func(topic string) bool { _, ok := v.Topics.Lookup(topic); return ok })
}
