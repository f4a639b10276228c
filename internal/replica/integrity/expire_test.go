package integrity

import (
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/replicatest"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// fillable is a node with one partition. Like an earlier release, it ignores its followers' space.
type fillable struct {
	*Service
	local *replica.LocalPartition
	full  atomic.Bool
}

func (n *fillable) Critical(node int32) bool              { return node == n.Self && n.full.Load() }
func (*fillable) Spend(_ int64, write func() error) error { return write() }
func (*fillable) Owe(int64)                               {}

func startFillable(t *testing.T, store *cluster.Store, id int32, ln net.Listener) *fillable {
	mem, log, v := vfs.NewMem(), slog.New(slog.DiscardHandler), store.View()
	n := &fillable{Service: &Service{Options: Options{
		Self: id, Store: store, Logger: log, CheckLogs: func() error { return nil },
		Peers: peers.NewDirectory(peers.Options{Self: id, Logger: log}), Ledger: &diskspace.Ledger{FS: mem, Dir: "/data"},
	}}}
	n.Peers.Update(v)
	var err error
	n.Replicas, err = replica.NewManager(replica.Options{
		FS: mem, Dir: "/data/partitions", Self: id, Incarnation: v.Nodes[id].Incarnation, Logger: log, Now: time.Now, View: store.View,
		Static: map[string]string{"log.segment.bytes": "4096"}, MaxBatch: 512 << 10,
		OnStatus: func(peers.PartitionID, uint64, replication.Status) {}, OnOpened: func() {}, OnStep: func() {}, Rescan: func() {},
	})
	expect.NoError(t, err)
	n.Host, err = replication.Open(replication.Config{
		Dir: "/data", ClusterID: "test", NodeID: id, Incarnation: v.Nodes[id].Incarnation, Store: replication.StoreWAL, FS: mem, WALFileSize: 1 << 20,
		Resolver: n.Peers, Listener: ln, Logger: log, Space: n,
	})
	expect.NoError(t, err)
	writer := seglog.NewWriter(seglog.WriterOptions{FS: mem, Dir: "/data", Logger: log})
	t.Cleanup(func() { expect.NoError(t, n.Replicas.Close(), n.Host.Close(), writer.Close()) })
	n.Host.Net().SetLevel(v.Level.Level)
	n.Peers.Attach(n.Host.Net())
	n.handleDigests()
	expect.NoError(t, n.Host.Start())
	n.Replicas.Attach(replica.Services{Host: n.Host, Segments: seglog.Options{FS: mem, Logger: log, Writer: writer}})
	n.Replicas.Reconcile(t.Context(), v)
	expect.That(len(n.Replicas.Partitions())).Is(t, 1)
	n.local = n.Replicas.Partitions()[0]
	return n
}

// has waits until the node's log has these bounds.
func (n *fillable) has(t *testing.T, start, end int64) {
	t.Helper()
	testwait.For(t, fmt.Sprintf("offsets %d to %d on node %d", start, end, n.Self), func() error {
		if at, err := n.local.Partition.Storage().Progress(); err != nil || at.Start != start || at.HighWatermark != end {
			return fmt.Errorf("it has %+v (%v)", at, err)
		}
		return nil
	})
}

func TestRefusingFollowerAsksAnEarlierLeaderForItsStart(t *testing.T) {
	store, put := fixture.OwnStore(t)
	keys, placement := store.Keys(), cluster.Placement{Epoch: 1, Generation: 1}
	put(keys.Level(), cluster.Level{Level: featurelevel.Merges})
	var listeners []net.Listener
	for id := int32(1); id <= 3; id++ {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		expect.NoError(t, err)
		listeners = append(listeners, ln)
		put(keys.Node(id), cluster.Node{Node: id, Incarnation: fmt.Sprint("i", id), Peer: ln.Addr().String()})
		placement.Replicas = append(placement.Replicas, cluster.Replica{Node: id, ID: uint64(id), Incarnation: fmt.Sprint("i", id)})
	}
	put(keys.Topic("t"), cluster.Topic{ID: "T", Partitions: 1, ReplicationFactor: 3})
	put(keys.Assignment(cluster.TopicPartition{Topic: "t"}), cluster.Assignment{TopicID: "T", Placement: placement})
	testwait.True(t, "the assignment", func() bool { return store.View().Assignments.Len() == 1 })
	var nodes []*fillable
	for i, ln := range listeners {
		nodes = append(nodes, startFillable(t, store, int32(i+1), ln))
	}
	var leader, follower *fillable
	testwait.True(t, "a leader", func() bool {
		for i, n := range nodes {
			if _, leads := n.local.Partition.Offsets(); leads {
				leader, follower = n, nodes[(i+1)%3]
			}
		}
		return leader != nil && follower.Peers.Reached() == 3
	})
	replicatest.FillPartition(t, leader.local.Partition)
	for _, n := range nodes {
		n.has(t, 0, 40)
	}

	follower.full.Store(true)
	follower.Ledger.Below[diskspace.Critical] = 1<<62 + 1
	expect.That(follower.Ledger.Measure().Level).Is(t, diskspace.Critical)
	replicatest.FillPartition(t, leader.local.Partition)
	expect.That(leader.local.Partition.DeleteRecords(60)).Is(t, int64(60), nil)
	follower.has(t, 0, 40)

	asks := func(level int, state string, want int64) {
		t.Helper()
		registered := store.View().Nodes[leader.Self]
		registered.Level, registered.State = level, state
		put(keys.Node(leader.Self), registered)
		testwait.True(t, "the registration", func() bool {
			n := store.View().Nodes[leader.Self]
			return n.Level == level && n.State == state
		})
		expect.That(follower.leaderStart(t.Context(), follower.local)).Is(t, want)
	}
	asks(featurelevel.Evidence, cluster.StateReady, 0)
	asks(featurelevel.Merges, cluster.StateFull, 0)
	asks(featurelevel.Merges, cluster.StateReady, 60)

	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { follower.removeExpired(t.Context()) })
	follower.has(t, 60, 80)
}
