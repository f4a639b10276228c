package rebuild

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/datadir"
	"github.com/raftsman/raftsman/internal/bootstrap/registration"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// TestSetAsideCrashes crashes the disk at every operation while damaged data is set
// aside: the next start finds the former node untouched, or an empty one of another
// incarnation. What is kept is all there unless a rename between directories was torn
// apart, which this disk does and journals don't; nobody needs it.
func TestSetAsideCrashes(t *testing.T) {
	moved, stayed := 0, 0
	for op := int64(1); ; op++ {
		for seed := range testseed.Each(t, 5) {
			fsys, was := usedDir(t)
			d := mustOpenDir(t, fsys)
			fsys.ArmCrash(op)
			_, err := d.Quarantine(time.Unix(0, 0))
			if err == nil && !fsys.Crashed() {
				for _, name := range []string{"identity.json", "initialized", "wal/1.wal", "manifests/1.manifests", "partitions/7"} {
					if _, err := fsys.Stat(vfs.Join("/data/damaged-19700101T000000Z", name)); err != nil {
						t.Errorf("not kept: %v", err)
					}
				}
				if moved == 0 || stayed == 0 {
					t.Fatalf("%d starts found another incarnation, %d the former one", moved, stayed)
				}
				return
			}
			fsys.Crash(rand.New(rand.NewPCG(seed, uint64(op))))
			d = mustOpenDir(t, fsys)
			all := []string{"initialized", "wal/1.wal", "manifests/1.manifests", "partitions/7"}
			if d.ID.Incarnation != was {
				moved++
			} else {
				stayed++
			}
			for _, name := range all {
				if _, err := fsys.Stat(d.Path(name)); (err == nil) != (d.ID.Incarnation == was) {
					t.Fatalf("operation %d, seed %d, node is %s and was %s: %s: %v", op, seed, d.ID, was, name, err)
				}
			}
			if d.ID.NodeID != 7 || d.ID.ClusterID != "cluster" {
				t.Fatalf("operation %d, seed %d: node is %s", op, seed, d.ID)
			}
		}
	}
}

func mustOpenDir(t *testing.T, fsys vfs.FS) *datadir.Dir {
	t.Helper()
	d, err := datadir.Open(fsys, "/data", "wal")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// usedDir makes a data directory with something in each of its stores.
func usedDir(t *testing.T) (fsys *vfs.Mem, incarnation string) {
	t.Helper()
	fsys = vfs.NewMem()
	d := mustOpenDir(t, fsys)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(fsys.SyncDir("/"))
	must(d.Claim("cluster", 7))
	for _, name := range []string{"wal/1.wal", "manifests/1.manifests", "partitions/7"} {
		must(fsys.MkdirAll(d.Path(strings.Split(name, "/")[0])))
		must(vfs.WriteFileAtomic(fsys, d.Path(name), []byte("x")))
	}
	must(d.Initialized(replication.StoreWAL))
	must(d.Close())
	return fsys, d.ID.Incarnation
}

// TestKeptForGivenUpGroups: what an earlier damage has left may hold the only copy of
// records of a group that was given up. It stays when the node is damaged again.
func TestKeptForGivenUpGroups(t *testing.T) {
	fsys, _ := usedDir(t)
	d := mustOpenDir(t, fsys)
	if err := vfs.WriteFileAtomic(fsys, d.Path("partitions", "7"+replica.QuarantineSuffix), []byte("x")); err != nil {
		t.Fatal(err)
	}
	for sec, want := range []bool{true, false} {
		into, err := d.Quarantine(time.Unix(int64(sec), 0))
		if err != nil {
			t.Fatal(err)
		}
		if aside, err := New(Options{FS: fsys, Dir: d}).holdsAside(strings.TrimPrefix(into, "/data/")); err != nil || aside != want {
			t.Errorf("%s holds replicas that were set aside: %t, %v", into, aside, err)
		}
	}
}

// TestKeptForLaterRecoveries: a partition began anew without its lost majority after the
// node was rebuilt, or before and the node did not know. What is kept of it may be the
// only copy of what the new group lacks.
func TestKeptForLaterRecoveries(t *testing.T) {
	fsys, _ := usedDir(t)
	n := New(Options{FS: fsys, Dir: mustOpenDir(t, fsys)})
	if _, err := n.Dir.Quarantine(time.Unix(1000, 0)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		replica uint64
		at      int64
		want    bool
	}{{8, 999, false}, {8, 1001, true}, {7, 999, true}} {
		v := &cluster.View{Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{
			{Topic: "other"}: {}, {Topic: "t"}: {Placement: cluster.Placement{Recovered: &cluster.Recovery{GivenUp: []uint64{c.replica}, At: time.Unix(c.at, 0)}}},
		})}
		if useless, _ := n.useless(v); (len(useless) == 0) != c.want {
			t.Errorf("%+v: useless are %q", c, useless)
		}
	}
}

// TestNewLeaderIsNoticed: of a partition of this node, and not that one is gone.
func TestNewLeaderIsNoticed(t *testing.T) {
	tp := cluster.TopicPartition{Topic: "t"}
	v := &cluster.View{
		Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{tp: {Placement: cluster.Placement{Replicas: []cluster.Replica{{Node: 1, ID: 1}, {Node: 2, ID: 2}}}}}),
		Status:      map[int32]cluster.NodeStatus{1: {Leads: map[string]map[int32]uint64{"t": {0: 5}}}},
	}
	before := termsOf(v, 1)
	v.Status[2] = cluster.NodeStatus{Leads: map[string]map[int32]uint64{"t": {0: 7}}}
	after, elsewhere := termsOf(v, 1), termsOf(v, 3)
	if !rose(before, after) || rose(after, after) || rose(after, nil) || rose(before, elsewhere) {
		t.Errorf("%v, %v, and on another node %v", before, after, elsewhere)
	}
}

// TestSpared: the others must have had all of it without a break before a node empties its
// disk. A new leader of one of its partitions is one.
func TestSpared(t *testing.T) {
	store, put := fixture.OwnStore(t)
	lead := func(term uint64) {
		put(store.Keys().Status(1), cluster.NodeStatus{Node: 1, Leads: map[string]map[int32]uint64{"t": {0: term}}, Assignments: math.MaxInt64})
	}
	const calm = 10 // times that both are asked before there is another leader
	var asked atomic.Int32
	others := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 2*calm {
			lead(6)
			if _, err := store.WaitFor(t.Context(), func(v *cluster.View) bool { return v.Status[1].Leads["t"][0] == 6 }); err != nil {
				t.Error(err)
			}
		}
		fmt.Fprint(w, `{"self": {"incarnation": "i"}}`)
	}))
	defer others.Close()
	addr := others.Listener.Addr().String()
	a := cluster.Assignment{TopicID: "T", Placement: cluster.Placement{Epoch: 1, Generation: 1}}
	for _, id := range []int32{1, 2, 7} {
		put(store.Keys().Node(id), cluster.Node{Node: id, Incarnation: "i", HTTP: addr, Peer: addr})
		a.Replicas = append(a.Replicas, cluster.Replica{Node: id, ID: uint64(id), Incarnation: "i"})
	}
	put(store.Keys().Assignment(cluster.TopicPartition{Topic: "t"}), a)
	lead(5)
	testwait.True(t, "the others to have all of it", func() bool {
		from, err := controller.Without(store.View(), 7)
		return store.Connected() && err == nil && len(from) == 2
	})

	fsys, _ := usedDir(t)
	n := New(Options{
		FS: fsys, DataDir: "/data", RebuildTimeout: time.Minute, Dir: mustOpenDir(t, fsys), Store: store, Logger: slog.New(slog.DiscardHandler),
		Answers: registration.NewGuard(registration.GuardOptions{DialHTTP: func(_ context.Context, addr string) (net.Conn, error) { return net.Dial("tcp", addr) }}).Answers,
	})
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if err := n.spared(t.Context()); err != nil {
			t.Fatal(err)
		}
		// For so long a replica may be told to be in sync that lacks what was acknowledged last.
		if took := time.Since(began); took < calm*rebuildPause+partition.InSyncLag+registration.LagPause {
			t.Errorf("sure after %v, with another leader after %v", took, (calm-1)*rebuildPause)
		}
	})
}
