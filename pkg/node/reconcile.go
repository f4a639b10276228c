package node

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/watchdog"
	"github.com/raftsman/raftsman/pkg/replication"
)

// reconcile follows the view: peers, replicas, leaders.
func (n *Node) reconcile(ctx context.Context) {
	changed, cancel := n.store.Subscribe()
	defer cancel()
	retry := time.NewTicker(time.Second)
	defer retry.Stop()
	var last *cluster.View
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
			n.peers.Update(v)
			n.host.Net().Refresh()
			pending = n.replicas.Reconcile(ctx, v)
			n.rollbacks.NoteApplied(v)
			if v != last {
				n.admin.NoteView(v)
				applyThrottles(n.replicas.Configs(v), v.Topics, n.host.SetMoveRates)
				n.forgetLeaders(last, v)
			}
			if len(v.Broken) > 0 {
				n.wake() // a key of this node's may be among them
			}
			last = v
			if v.Source != cluster.SourceNone {
				n.settle()
			}
			n.changes.Notify()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-n.scan:
			pending = true
		case <-retry.C:
			n.checkReady()
			n.peers.Save()
		}
	}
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
