package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/election"
	"github.com/raftsman/raftsman/pkg/replication"
)

// takePart keeps the node registered in etcd and stands for election, until
// ctx ends. etcd may be away for any time.
func (n *Node) takePart(ctx context.Context) error {
	keys := n.store.Keys()
	candidate, err := cluster.Encode(cluster.Candidate{Node: n.ID(), Addr: n.self().Peer})
	if err != nil {
		return err
	}
	var ends sync.WaitGroup // of sessions; Run closes the last one before it returns
	defer ends.Wait()
	return election.Run(ctx, n.etcd, election.Config{
		Session: election.SessionConfig{TTL: n.cfg.SessionTTL, Healthy: n.host.Healthy, Logger: n.log},
		Register: func() []election.Registration {
			value, err := cluster.Encode(n.self())
			if err != nil {
				panic(fmt.Sprintf("BUG: encode registration: %v", err)) // plain numbers and strings
			}
			return []election.Registration{{Key: keys.Node(n.ID()), Value: value}}
		},
		OnHeld: n.onHeld,
		OnSession: func(s *election.Session) {
			n.setSession(s)
			ends.Go(func() {
				<-s.Done()
				n.endSession(s)
			})
		},
		Name: keys.Election(), Value: candidate,
		Lead: func(ctx context.Context, l *election.Leadership) error {
			n.terms.Add(1)
			n.won.Store(l)
			defer n.won.Store(nil)
			return controller.Run(ctx, l, n.store, controller.Options{
				RebuildDelay: n.cfg.ReplicaRebuildDelay, Moves: n.cfg.RebalanceMoves, Rate: n.cfg.RebalanceRate,
				SystemTopics: n.systemTopics, Met: n.peers.all,
			}, n.log)
		},
	})
}

func (n *Node) setSession(s *election.Session) {
	n.mu.Lock()
	n.session, n.registered = s, true
	n.mu.Unlock()
	n.store.Retry()
	n.producerIDs.refill(context.Background()) // while etcd is there
	n.checkReady()
	n.wake()
}

// endSession forgets a session, unless a newer one has taken its place.
func (n *Node) endSession(s *election.Session) {
	n.mu.Lock()
	if n.session == s {
		n.session = nil
	}
	n.mu.Unlock()
	n.wake()
}

// self is what this node registers.
func (n *Node) self() cluster.Node {
	peer, _ := advertised(n.cfg.PeerAdvertise, n.peerLn.Addr())
	httpAddr, _ := advertised(n.cfg.HTTPAdvertise, n.httpLn.Addr())
	listeners := make(map[string]string)
	for _, l := range n.kafkaLns {
		listeners[l.Name] = l.Advertised
	}
	me := cluster.Node{
		Node: n.ID(), Incarnation: n.dir.id.Incarnation, Kafka: n.kafkaLns[0].Advertised, HTTP: httpAddr, Peer: peer,
		Rack: n.cfg.Rack, Version: n.cfg.Version, Level: featurelevel.Known, PID: os.Getpid(), Started: n.started.UTC().Truncate(time.Second),
		State: n.state(), Leads: n.leaders.count(), Replicas: n.replicas.count(),
		Load: n.load.note(time.Now(), n.host.WrittenBytes()), SlowDiskMS: n.slow.milliseconds(), MaxBatch: n.cfg.maxBatch(),
		Room: n.space.room(n.cfg.MinFreeDisk), IDAssigned: n.cfg.NodeID == 0, MaxReplicas: max(n.cfg.MaxReplicas, 0),
	}
	if len(listeners) > 1 {
		me.Listeners = listeners
	}
	if n.cfg.EtcdMember != nil {
		me.EtcdMember = n.cfg.EtcdMember()
	}
	return me
}

// fits says whether this program knows all that the cluster may use.
func fits(v *cluster.View) error { return featurelevel.Check(v.Level.Level, v.Level.Version) }

// reconcile follows the view: peers, replicas, leaders.
func (n *Node) reconcile(ctx context.Context) error {
	changed, cancel := n.store.Subscribe()
	defer cancel()
	retry := time.NewTicker(time.Second)
	defer retry.Stop()
	var last *cluster.View
	var saver peerSaver
	pending := true
	for {
		n.turns.turned("reconcile", reconcilePatience)
		v := n.store.View()
		if err := fits(v); err != nil && (last == nil || v.Level != last.Level) {
			// Whoever has written the key may have meant another number: that stops no node.
			n.log.Error("this node goes on, and would not start again: a replica stops where it meets what this program does not know", "err", err)
		}
		n.host.Net().SetLevel(v.Level.Level)
		if v != last || pending {
			n.peers.update(v)
			n.host.Net().Refresh()
			pending = n.replicas.reconcile(ctx, v)
			n.rollbacks.applied.Store(v)
			if v != last {
				n.winners.note(v, n.now())
				n.forgetLeaders(last, v)
			}
			if len(v.Broken) > 0 {
				n.wake() // a key of this node's may be among them
			}
			last = v
			if v.Source != cluster.SourceNone {
				n.settle()
			}
			n.changes.notify()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-n.scan:
			pending = true
		case <-retry.C:
			n.checkReady()
			saver.save(n)
		}
	}
}

// tellPeers keeps the peers informed, also while thousands of replicas are being opened.
func (n *Node) tellPeers(ctx context.Context) {
	refresh := time.NewTicker(time.Second)
	defer refresh.Stop()
	retell := time.NewTicker(retellLeaders)
	defer retell.Stop()
	for {
		n.turns.turned("peers", turnPatience)
		select {
		case <-ctx.Done():
			return
		case <-refresh.C:
			n.refreshInSync()
		case <-retell.C:
			for _, peer := range n.peers.Peers() {
				n.tellAddress(peer)
				n.tellHolds(peer)
				n.tellRecovered(peer)
				n.leaders.tellAll(peer)
			}
		}
	}
}

// retellLeaders is how often a node repeats what it leads: a message may have
// been dropped.
const retellLeaders = 10 * time.Second

// forgetLeaders drops what is known of the topics that are gone since the last view. A
// topic that was in neither may be new: the peers tell of it before this node sees it.
func (n *Node) forgetLeaders(last, v *cluster.View) {
	if v.Source == cluster.SourceNone {
		return
	}
	gone := make(map[string]bool)
	for id := range v.Deleted {
		gone[id] = true
	}
	if last != nil {
		for _, t := range last.Topics {
			gone[t.ID] = true
		}
	}
	for _, t := range v.Topics {
		delete(gone, t.ID)
	}
	exists := func(id partitionID) bool { return !gone[id.topicID] }
	n.leaders.forget(exists)
	n.verifier.forget(exists)
	n.replicas.metrics.ForgetTopics(func(topic string) bool { _, ok := v.Topics[topic]; return ok })
}

// onStatus comes from a replica whose leadership changed; it must not block.
func (n *Node) onStatus(id partitionID, replica uint64, s replication.Status) {
	n.leaders.set(id, replica, s.Term, s.Leading)
	n.changes.notifyOf(id) // a follower that hears of its leader from raft tells its clients
}

const inSyncLag = partition.InSyncLag

// refreshInSync tells the peers which replicas are in sync, where it changed.
func (n *Node) refreshInSync() {
	n.replicas.each(func(id partitionID, p *partition.Partition) {
		s := p.Group().Status()
		if !s.Leading {
			return
		}
		before, _ := n.leaders.of(id)
		heirs := func(replica uint64) bool {
			node, ok := n.peers.NodeOf(replica)
			return ok && slices.Contains(before.inSync, node)
		}
		nodes := make([]int32, 0, 3)
		for _, replica := range p.Group().InSync(inSyncLag, heirs) {
			if node, ok := n.peers.NodeOf(replica); ok && n.alive(node) && !n.mender.isDamaged(replica) {
				nodes = append(nodes, node)
			}
		}
		slices.Sort(nodes)
		n.leaders.setInSync(id, p.Group().Replica(), s.Term, nodes)
	})
}

// watchPeers keeps nodes and leaderships known to each other.
func (n *Node) watchPeers() {
	n.host.Net().Handle(byte(kindLeaders), n.leaders.receive)
	n.host.Net().Handle(byte(kindSessions), n.groups.inherit)
	n.host.Net().Handle(byte(kindAddress), n.hearAddress)
	n.host.Net().Handle(byte(kindHolds), n.hearHolds)
	n.host.Net().Handle(byte(kindRecovered), n.hearRecovered)
	n.host.Net().Handle(byte(kindWhoLeads), n.leaders.answerAsked)
	n.host.Net().Handle(byte(kindDisk), n.hearReport)
	n.host.Net().Handle(byte(kindHeld), n.replicas.answerHeld)
	n.host.Net().Watch(func(ev raftnet.PeerEvent) {
		if ev.Up {
			n.tellAddress(ev.Node)
			n.tellHolds(ev.Node)
			n.tellRecovered(ev.Node)
			n.leaders.tellAll(ev.Node)
		} else {
			n.verifier.noteLoss()
		}
		n.wake()
	})
}

// settle notes that the replicas of the first view are open.
func (n *Node) settle() {
	n.mu.Lock()
	n.settled = true
	n.mu.Unlock()
	n.checkReady()
	n.wake()
}

func (n *Node) checkReady() {
	if n.readiness() == nil {
		n.readyOnce.Do(func() {
			n.log.Info("ready", "node", n.ID(), "kafka", n.kafkaLns[0].Advertised, "http", n.HTTPAddr(), "peer", n.PeerAddr())
			close(n.ready)
		})
	}
}

// readiness says why this node does not serve yet, or nil. A node that was
// registered once stays ready while etcd is away: it serves data on.
func (n *Node) readiness() error {
	n.mu.Lock()
	registered, settled := n.registered, n.settled
	n.mu.Unlock()
	v := n.store.View()
	// The others know a node that has been here before: when etcd answers, and
	// gives it no lease for so long, it serves without.
	unleased := !registered && n.hadView && n.now().Sub(n.started) > n.cfg.SessionTTL
	switch {
	case !settled:
		return errors.New("replicas are being opened")
	case !registered && !unleased && v.Source != cluster.SourceDisk:
		return errors.New("not registered in etcd yet")
	case v.Source == cluster.SourceEtcd && !unleased && !n.seen(v):
		return errors.New("the registration in etcd was not seen yet")
	case n.shed.has(shedStopping):
		return errors.New("the node is stopping")
	case !n.host.Healthy():
		return errors.New("the disk of the write-ahead log does not answer")
	}
	return cmp.Or(n.spaceError(), n.rollbacks.readiness())
}

// seen says whether the node was ever in its own view.
func (n *Node) seen(v *cluster.View) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, ok := v.Nodes[n.dir.id.NodeID]; ok {
		n.inView = true
	}
	return n.inView
}

// clusterJSON is what any node tells of the cluster.
func (n *Node) clusterJSON() any {
	v := n.store.View()
	nodes := make([]cluster.Node, 0, len(v.Nodes))
	for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
		nodes = append(nodes, v.Nodes[id])
	}
	var epoch int64
	if v.Meta != nil {
		epoch = v.Meta.Epoch
	}
	others := any([]struct{}{})
	if n.cfg.OtherClusters != nil {
		others = n.cfg.OtherClusters()
	}
	return map[string]any{
		"own_etcd": n.cfg.Etcd.Members != nil, "other_clusters": others,
		"epoch": epoch, "level": v.Level.Level,
		"cluster": n.cfg.Cluster, "cluster_id": n.dir.id.ClusterID, "etcd": n.etcd.Endpoints(), "nodes": nodes,
		"self": map[string]any{"node": n.ID(), "incarnation": n.dir.id.Incarnation}, "winner": backend{n}.ControllerID(), "frozen": v.Frozen, "source": v.Source,
	}
}

// Registered says whether the node has a session in etcd now.
func (n *Node) Registered() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.session != nil
}
