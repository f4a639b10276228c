package replica

import (
	"context"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/watchdog"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

var (
	holdsNotice     = peercall.JSONNotice[[]uint64](peercall.KindHolds) // replica ids
	recoveredNotice = peercall.JSONNotice[recoveredMessage](peercall.KindRecovered)
)

// ReporterOptions configure a Reporter.
type ReporterOptions struct {
	Self     int32
	Store    *cluster.Store
	Host     *replication.Host
	Peers    *peers.Directory
	Leaders  *peers.Leaders
	Replicas *Manager
	Watchdog *watchdog.Watchdog
	Cores    int
	// IsCorrupt says whether a replica on any node is known to have a corrupt segment.
	IsCorrupt func(replica uint64) bool
	// Rescan asks for another Manager.Reconcile.
	Rescan func()
}

// Reporter tells peers and etcd about a node's replicas, and takes in what peers tell.
type Reporter struct {
	ReporterOptions
	topics topicStatuses
	// lost says that a peer is down or has restarted. It may be back before the next refresh.
	lost chan struct{}
}

// NewReporter handles the peers' messages. It is called before the host starts.
func NewReporter(opts ReporterOptions) *Reporter {
	rep := &Reporter{ReporterOptions: opts, lost: make(chan struct{}, 1)}
	net := opts.Host.Net()
	holdsNotice.Handle(net, opts.Peers.NoteHolds)
	recoveredNotice.Handle(net, rep.handleRecovered)
	HeldCall.Handle(net, opts.Replicas.handleHeld)
	deletionCall.Handle(net, opts.Replicas.handleDeletion)
	net.Watch(func(ev raftnet.PeerEvent) {
		if ev.Restarted || !ev.Up {
			select {
			case rep.lost <- struct{}{}:
			default:
			}
		}
	})
	return rep
}

// SendAll sends a peer everything that it should know of this node.
func (rep *Reporter) SendAll(peer int32) {
	rep.Peers.SendAddress(peer)
	rep.sendHolds(peer)
	rep.sendRecovered(peer)
	rep.Leaders.SendAll(peer)
}

// repeat makes up for lost messages. It is SendAll for all peers, with a digest in place of the
// leaderships once all nodes understand it.
func (rep *Reporter) repeat() {
	all := rep.Peers.Peers()
	for _, peer := range all {
		rep.Peers.SendAddress(peer)
	}
	rep.sendHolds(all...)
	rep.sendRecovered(all...)
	if rep.Store.View().Level.Level >= featurelevel.Merges {
		rep.Leaders.SendDigest()
		return
	}
	for _, peer := range all {
		rep.Leaders.SendAll(peer)
	}
}

const repeatInterval = 10 * time.Second

// Run keeps the peers informed, also while thousands of replicas are being opened.
func (rep *Reporter) Run(ctx context.Context) {
	refresh := time.NewTicker(time.Second)
	defer refresh.Stop()
	repeat := time.NewTicker(repeatInterval)
	defer repeat.Stop()
	for {
		rep.Watchdog.Beat("peers", watchdog.Timeout)
		select {
		case <-ctx.Done():
			return
		case <-rep.Host.TargetReached():
			rep.refreshInSync()
		case <-rep.lost:
			rep.refreshInSync()
		case <-refresh.C:
			rep.refreshInSync()
		case <-repeat.C:
			rep.repeat()
		}
	}
}

// sendHolds sends peers this node's replicas that no placement names. A restarted leader has no other
// way to locate them.
func (rep *Reporter) sendHolds(to ...int32) {
	v := rep.Store.View()
	var ids []uint64
	for _, f := range rep.Replicas.storedWhere(func(replicaFile) bool { return true }) {
		if g, _ := v.RaftGroup(f.raftGroup()); !g.Has(f.Replica) {
			ids = append(ids, f.Replica)
		}
	}
	if len(ids) > 0 {
		holdsNotice.Send(rep.Host.Net(), ids, to...)
	}
}

// sendRecovered sends peers the replicas that unclean recoveries have abandoned.
func (rep *Reporter) sendRecovered(to ...int32) {
	var records []recoveredRecord
	for g := range rep.Store.View().RaftGroups() {
		if g.Recovered == nil {
			continue
		}
		records = append(records, recoveredRecord{
			RaftGroupRef: g.ID.Ref(),
			Epoch:        g.Epoch,
			Generation:   g.Generation,
			GivenUp:      g.Recovered.GivenUp,
			Into:         g.Recovered.Into,
		})
	}
	for part := range slices.Chunk(records, maxRecovered) {
		recoveredNotice.Send(rep.Host.Net(), recoveredMessage{Partitions: part}, to...)
	}
}

// handleRecovered quarantines the replicas that a peer reports as abandoned.
func (rep *Reporter) handleRecovered(_ int32, message recoveredMessage) {
	for _, record := range message.Partitions {
		marked := rep.Replicas.noteAbandoned(rep.Store.View(), record)
		if marked {
			rep.Rescan()
		}
	}
}

// refreshInSync tells the peers which replicas are in sync, where it changed.
func (rep *Reporter) refreshInSync() {
	for _, o := range rep.Replicas.Replicas() {
		s := o.Group().Status()
		if !s.Leading {
			continue
		}
		before, _ := rep.Leaders.OfRaftGroup(o.RaftGroup)
		wasInSync := func(replica uint64) bool {
			node, ok := rep.Peers.NodeOf(replica)
			return ok && slices.Contains(before.InSync, node)
		}
		nodes := make([]int32, 0, 3)
		for _, replica := range o.Group().InSync(partition.InSyncLag, wasInSync) {
			if node, ok := rep.Peers.NodeOf(replica); ok && rep.Peers.Alive(node) && !rep.IsCorrupt(replica) {
				nodes = append(nodes, node)
			}
		}
		slices.Sort(nodes)
		rep.Leaders.SetInSync(o.RaftGroup, o.ID, s.Term, nodes)
	}
}
