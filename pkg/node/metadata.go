package node

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/bootstrap/registration"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/etcd/etcdclient"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/rebuild"
)

// metadata is a node's connection to the cluster's metadata, and what needs no more than that.
type metadata struct {
	etcd      *etcdclient.Client
	store     *cluster.Store
	applied   atomic.Int64 // the revision of the last view that reconcile has acted on
	hadView   bool         // view.json was there: the others know this node
	guard     *registration.Guard
	rebuilder *rebuild.Rebuilder
}

// connect makes the etcd client and the view of the cluster, which runs until ctx ends. etcd
// need not answer. stop interrupts it.
func (n *Node) connect(stop, ctx context.Context) (err error) {
	c := &n.cfg
	var secured []grpc.DialOption
	if c.Security.EtcdUsesNodeCerts {
		secured = c.etcdTLS().DialOptions(c.Etcd.Dial)
	}
	n.etcd, err = etcdclient.Open(stop, etcdclient.Options{
		DialOptions: secured,
		Target:      etcdclient.Target(c.Etcd), SessionTTL: c.SessionTTL, FS: c.FS, DataDir: c.DataDir, Registerer: n.metrics, Logger: n.log, Board: n.cfg.board, Now: n.now,
	})
	if err != nil {
		return unlessStopped(stop, err)
	}
	n.onClose("etcd client", n.etcd.Close)
	name := fmt.Sprintf("node %d at %s", cmp.Or(n.ID(), c.NodeID), n.PeerAddr()) // for people who read etcd
	n.store, err = cluster.New(cluster.Options{
		Budget: n.budgets.metadata, Now: n.clock.SystemNow,
		Client: n.etcd.Client, Cluster: c.Cluster, Prefix: c.Etcd.Prefix, Name: name, ClusterID: n.ClusterID(),
		FS: c.FS, Dir: c.DataDir, Logger: n.log, Board: n.cfg.board, Version: c.Version, Unsecured: !c.Security.Enabled,
	})
	if err != nil {
		return err
	}
	n.hadView = n.store.View().Source == cluster.SourceDisk
	peerAddr, httpAddr := n.advertisedAddrs()
	n.guard = registration.NewGuard(registration.GuardOptions{
		IDAssigned: c.NodeID == 0, PeerAddr: peerAddr, HTTPAddr: httpAddr, Dial: c.Dial, DialHTTP: n.dialNodes(c.DialHTTP), Dir: n.dir, Store: n.store, Logger: n.log,
	})
	n.rebuilder = rebuild.New(rebuild.Options{
		FS: c.FS, DataDir: c.DataDir, RefuseDamage: c.RefuseDamage, RebuildTimeout: c.RebuildTimeout, MinFreeDisk: c.MinFreeDisk,
		Dir: n.dir, Store: n.store, Logger: n.log, Now: n.now, Answers: n.guard.Answers,
	})
	n.start(ctx, part{"etcd endpoints", loop(n.etcd.FollowEndpoints)}, part{"metadata", n.store.Run})
	return nil
}

func (n *Node) etcdFaults() (faults []health.EtcdFault) {
	const most = 8 // peers get them each second
	all := n.etcd.Faults()
	for _, f := range all[:min(len(all), most)] {
		faults = append(faults, health.EtcdFault{Member: f.Member, Why: fmt.Sprintf("%.200s", f.Why), Down: f.Down})
	}
	return faults
}

// identify makes sure that the node has an id which no other process uses, and that it can run
// in this cluster.
func (n *Node) identify(stop context.Context) error {
	want := registration.ClaimOptions{NodeID: n.cfg.NodeID, ClusterID: n.cfg.expectedCluster, Cluster: n.cfg.Cluster, DataDir: n.cfg.DataDir, Endpoints: n.etcd.Endpoints}
	if n.cfg.credentials != nil {
		want.NodeID = cmp.Or(want.NodeID, n.cfg.credentials.NodeID())
	}
	if err := n.guard.Identify(stop, want); err != nil {
		return unlessStopped(stop, err)
	}
	return cmp.Or(n.guard.RefuseSecond(stop), fits(n.store.View()))
}

func unlessStopped(stop context.Context, err error) error {
	if stop.Err() != nil {
		return errInterrupted
	}
	return err
}

// fits says whether this program knows all that the cluster may use.
func fits(v *cluster.View) error { return featurelevel.Check(v.Level.Level, v.Level.Version) }

// self is what this node registers.
func (n *Node) self() cluster.Node {
	peer, httpAddr := n.advertisedAddrs()
	listeners := make(map[string]string)
	for _, l := range n.kafkaLns {
		listeners[l.Name] = l.Advertised
	}
	me := cluster.Node{
		Node: n.ID(), Incarnation: n.dir.ID.Incarnation, Kafka: n.kafkaLns[0].Advertised, HTTP: httpAddr, Peer: peer,
		Rack: n.cfg.Rack, Version: n.cfg.Version, Level: featurelevel.Known, PID: os.Getpid(), Started: n.started.UTC().Truncate(time.Second),
		State: n.handover.State(), Leads: n.leaders.Count(), Replicas: n.replicas.Count(),
		Load: n.load.Note(time.Now(), n.host.WrittenBytes()), SlowDiskMS: n.monitor.SlowMS(), MaxBatch: n.cfg.maxBatch(),
		Room: n.monitor.Room(), Capacity: n.disks.Data.Capacity(), IDAssigned: n.cfg.NodeID == 0, MaxReplicas: max(n.cfg.MaxReplicas, 0), Security: n.registeredSecurity(),
		Flags: n.cfg.clusterFlags(), OpenListeners: n.openListeners(),
	}
	me.Staged = cluster.Round(n.replicas.Staged())
	if n.cfg.WALDir == "" {
		me.WALGrowth = cluster.Round(n.host.WALGrowth())
	}
	me.StoreID, me.StoreError = n.tierStore.Registration()
	if len(listeners) > 1 {
		me.Listeners = listeners
	}
	if n.cfg.EtcdMember != nil {
		me.EtcdMember = n.cfg.EtcdMember()
	}
	return me
}
