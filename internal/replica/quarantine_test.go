package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// lone is node 1 with its replicas, on a disk in memory.
type lone struct {
	host   *replication.Host
	writer *seglog.Writer
	r      *Manager
}

func openLone(mem *vfs.Mem) (_ *lone, err error) {
	l := &lone{}
	defer func() {
		if err != nil {
			err = errors.Join(err, l.close())
		}
	}()
	log := slog.New(slog.DiscardHandler)
	l.host, err = replication.Open(replication.Config{
		Dir: "/data", ClusterID: "test", NodeID: 1, Incarnation: "i1", Store: replication.StoreWAL, FS: mem, Resolver: fixture.SingleNode{},
		Listener:    fixture.IdleListener(),
		WALFileSize: 1 << 20, WALSizeLimit: 8 << 20, HeartbeatTimeout: 2 * time.Second, Logger: log,
	})
	if err != nil {
		return l, err
	}
	if err := l.host.Start(); err != nil {
		return l, err
	}
	l.writer = seglog.NewWriter(seglog.WriterOptions{FS: mem, Dir: "/data", Logger: log})
	l.r, err = NewManager(Options{
		FS: mem, Dir: "/data/partitions", Self: 1, Incarnation: "i1", Now: time.Now, Logger: log,
		Static:   map[string]string{"log.segment.bytes": "4096", "log.retention.ms": "-1", "message.max.bytes": "1048576"},
		View:     func() *cluster.View { return &cluster.View{} },
		OnStatus: func(peers.PartitionID, uint64, replication.Status) {}, OnOpened: func() {}, OnStep: func() {},
	})
	l.r.Attach(Services{Host: l.host, Segments: seglog.Options{FS: mem, Logger: log, Writer: l.writer}})
	return l, err
}

// solo returns the own raft group of a partition of the topic t.
func solo(topicID string, index int32) cluster.RaftGroupID {
	return cluster.SoloID(cluster.TopicPartition{Topic: "t", Partition: index}, topicID)
}

var loneGroup = solo("T", 0)

// newLone is openLone on an empty disk.
func newLone(t *testing.T) (*lone, *vfs.Mem) {
	t.Helper()
	mem := vfs.NewMem()
	if err := mem.MkdirAll("/data/partitions"); err != nil {
		t.Fatal(err)
	}
	l, err := openLone(mem)
	if err != nil {
		t.Fatal(err)
	}
	return l, mem
}

func (l *lone) close() error {
	var errs []error
	if l.r != nil {
		errs = append(errs, l.r.Close())
	}
	if l.host != nil {
		errs = append(errs, l.host.Close())
	}
	if l.writer != nil {
		errs = append(errs, l.writer.Close())
	}
	return errors.Join(errs...)
}

// before is the assignment of the partition while it was well, with the one
// replica that counts here; recovered is what an operator made of it.
var (
	before = cluster.Assignment{TopicID: "T", Placement: cluster.Placement{Epoch: 1, Generation: 1, Replicas: []cluster.Replica{{Node: 1, ID: 71, Incarnation: "i1"}}}}

	recovered = cluster.Assignment{TopicID: "T", Placement: cluster.Placement{Epoch: 1, Generation: 2, Initial: before.Replicas, Replicas: []cluster.Replica{{Node: 1, ID: 105, Incarnation: "i1"}},
		Recovered: &cluster.Recovery{From: 71, Into: 105, GivenUp: []uint64{71, 72, 73}, Term: 5000}}}
	lonePartition = peers.PartitionID{TopicID: "T", Index: 0}
)

func viewOf(a cluster.Assignment) *cluster.View {
	return &cluster.View{
		Source:      cluster.SourceDisk,
		Topics:      cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "T", Partitions: 1, ReplicationFactor: 1}}),
		Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{{Topic: "t"}: a}),
	}
}

// lead waits until the partition's replica leads.
func (l *lone) lead(t *testing.T) *partition.Partition {
	t.Helper()
	var p *partition.Partition
	testwait.True(t, "the replica to lead", func() bool {
		var ok bool
		if p, ok = l.r.Get(lonePartition); !ok {
			return false
		}
		_, leading := p.Offsets()
		return leading
	})
	return p
}

// newLeader is a node on an empty disk whose replica 71 leads, until the test ends.
func newLeader(t *testing.T) (*lone, *vfs.Mem, *partition.Partition) {
	t.Helper()
	l, mem := newLone(t)
	t.Cleanup(func() {
		if err := l.close(); err != nil {
			t.Error(err)
		}
	})
	l.r.Reconcile(t.Context(), viewOf(before))
	return l, mem, l.lead(t)
}

// append stores n batches of one record each.
func appendBatches(t *testing.T, p *partition.Partition, n int) {
	t.Helper()
	answers := make(chan partition.AppendResult, n)
	for range n {
		p.Append(partition.Write{Batch: fixture.PlainBatch(300)}, func(r partition.AppendResult) { answers <- r })
	}
	for range n {
		if r := <-answers; r.Err != nil {
			t.Fatal(r.Err)
		}
	}
}

// TestRecoveryCrashes loses power at every write and sync of a partition's new
// beginning. Whenever the node comes up again it completes it, with all that the
// survivor had, whatever it knows first: an old view opens the former replica
// only while it still has everything.
func TestRecoveryCrashes(t *testing.T) {
	t.Parallel()
	seed := testseed.For(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	crashes := 0
	for n, calm := int64(1), 0; calm < 2; n++ {
		if !recoveryCrash(t, n, rnd) {
			calm++
			n = 0 // again, with another part of what was not synced
			continue
		}
		crashes++
	}
	t.Logf("%d crashes", crashes)
	if crashes < 20 {
		t.Errorf("%d crashes only: the recovery writes nothing?", crashes)
	}
}

// TestInheritAfterAnError: a disk that refuses the last write of a recovery once does not keep
// the partition from opening after the next start.
func TestInheritAfterAnError(t *testing.T) {
	l, mem := newLone(t)
	l.r.Reconcile(t.Context(), viewOf(before))
	appendBatches(t, l.lead(t), loneBatches)
	if err := l.r.quarantine(loneGroup, l.r.toQuarantine(viewOf(recovered))[loneGroup.Ref()]); err != nil {
		t.Fatal(err)
	}
	full := true
	l.r.Fs = vfs.NewFail(mem, func(op vfs.Op, file string) error {
		if full && op != vfs.OpRead && strings.HasPrefix(file, "/data/partitions/105/"+replicaFileName) {
			return syscall.ENOSPC
		}
		return nil
	})
	for _, want := range []error{syscall.ENOSPC, nil} {
		if err := l.r.recoverFromSurvivor(loneGroup, recovered.Recovered, l.r.base(&cluster.View{})); !errors.Is(err, want) {
			t.Fatalf("%v, want %v", err, want)
		}
		full = false
	}
	if err := l.close(); err != nil {
		t.Fatal(err)
	}
	l, err := openLone(mem)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.close() }()
	if l.r.Reconcile(t.Context(), viewOf(recovered)) {
		t.Fatal("it does not open")
	}
	if o, _ := l.lead(t).Offsets(); o.HighWatermark != loneBatches {
		t.Errorf("%d records of %d", o.HighWatermark, loneBatches)
	}
}

// TestReplacedReplicasAreGivenUpToo: a node may return with a replica that had been replaced
// before the majority was lost, and that no note names. It may be the last copy, and is kept.
func TestReplacedReplicasAreGivenUpToo(t *testing.T) {
	r := &Manager{onDisk: map[uint64]replicaFile{80: {Topic: "t", TopicID: "T"}, 81: {Topic: "t", TopicID: "other"}, 106: {Topic: "t", TopicID: "T"}}}
	if up := r.toQuarantine(viewOf(recovered)); len(up) != 1 || len(up[loneGroup.Ref()]) != 1 || up[loneGroup.Ref()][80] != 105 {
		t.Errorf("given up are %v", up)
	}
	o := &Replica{RaftGroup: loneGroup, ID: 80}
	if all := replacedOf(viewOf(recovered), []*Replica{o}); len(all) > 0 {
		t.Error("it would be deleted")
	}
}

// TestRecoveryOfBeforeARestore: the metadata may have been restored without a partition's
// recovery. A node that comes back and still tells of it takes no replica out of use.
func TestRecoveryOfBeforeARestore(t *testing.T) {
	store, put := fixture.OwnStore(t)
	put(store.Keys().Topic("t"), cluster.Topic{ID: "T", Partitions: 1, ReplicationFactor: 1})
	a := before
	a.Epoch, a.Generation = 2, 3
	put(store.Keys().Assignment(cluster.TopicPartition{Topic: "t"}), a)
	testwait.True(t, "the assignment", func() bool { return store.View().Topics.Len()+store.View().Assignments.Len() == 2 })
	for told, want := range map[[2]int64]bool{{1, 9}: false, {2, 3}: false, {2, 4}: true, {3, 1}: true} {
		n := &Reporter{ReporterOptions: ReporterOptions{Store: store, Rescan: func() {}, Replicas: &Manager{
			onDisk: map[uint64]replicaFile{71: {Topic: "t", TopicID: "T", Replica: 71}}, abandoned: make(map[uint64]uint64)}}}
		n.handleRecovered(2, recoveredMessage{[]recoveredRecord{{RaftGroupRef: loneGroup.Ref(), Epoch: told[0], Generation: told[1], GivenUp: []uint64{71}, Into: 105}}})
		if retired := n.Replicas.abandoned[71] == 105; retired != want {
			t.Errorf("told of a recovery at %v: given up %t", told, retired)
		}
	}
}

// TestBeginsAfterAnOldView: a node that crashed when it had made a replica's directory may
// open it by a view that does not name it yet. It begins all the same once one does.
func TestBeginsAfterAnOldView(t *testing.T) {
	l, _ := newLone(t)
	defer func() {
		if err := l.close(); err != nil {
			t.Error(err)
		}
	}()
	f := replicaFile{Topic: "t", TopicID: "T", Replica: 101}
	if err := l.r.writeReplicaFile(f); err != nil {
		t.Fatal(err)
	}
	l.r.onDisk[101] = f
	elsewhere, here := before, before
	elsewhere.Replicas = []cluster.Replica{{Node: 2, ID: 71, Incarnation: "i2"}}
	here.Replicas, here.Generation = []cluster.Replica{{Node: 1, ID: 101, Incarnation: "i1"}}, 2
	l.r.Reconcile(t.Context(), viewOf(elsewhere))
	if _, open := l.r.Get(lonePartition); !open {
		t.Fatal("the old view has not opened it")
	}
	l.r.Reconcile(t.Context(), viewOf(here))
	l.lead(t)
}

const loneBatches = 40

// recoveryCrash loses power at the n-th operation of a recovery, and says
// whether there were that many.
func recoveryCrash(t *testing.T, n int64, rnd *rand.Rand) (crashed bool) {
	t.Helper()
	ctx := t.Context()
	mem := vfs.NewMem()
	if err := errors.Join(mem.MkdirAll("/data/partitions"), mem.SyncDir("/data"), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	l, err := openLone(mem)
	if err != nil {
		t.Fatal(err)
	}
	l.r.Reconcile(ctx, viewOf(before))
	p := l.lead(t)
	appendBatches(t, p, loneBatches/2)
	if err := p.Group().Snapshot(); err != nil {
		t.Fatal(err)
	}
	appendBatches(t, p, loneBatches/2)

	mem.ArmCrash(n)
	// As openAssigned does, but for opening the replica: raft panics without a disk.
	err = l.r.quarantine(loneGroup, l.r.toQuarantine(viewOf(recovered))[loneGroup.Ref()])
	if err == nil {
		err = l.r.recoverFromSurvivor(loneGroup, recovered.Recovered, l.r.base(&cluster.View{}))
	}
	crashed = mem.Crashed()
	if !crashed {
		if err != nil {
			t.Fatalf("nothing crashed: %v", err)
		}
		mem.ArmCrash(1) // what Close would still write is lost too
	}
	_ = l.close() // its disk is gone
	mem.Crash(rnd)

	what := fmt.Sprintf("crash at operation %d", n)
	l, err = openLone(mem)
	if err != nil {
		t.Fatalf("%s: %v", what, err)
	}
	defer func() {
		if err := l.close(); err != nil {
			t.Errorf("%s: close: %v", what, err)
		}
	}()
	// The view on disk may be the old one.
	l.r.Reconcile(ctx, viewOf(before))
	if _, open := l.r.Get(lonePartition); open {
		if o, _ := l.lead(t).Offsets(); o.HighWatermark != loneBatches {
			t.Fatalf("%s: the former replica opened again with %d records of %d", what, o.HighWatermark, loneBatches)
		}
	}
	if l.r.Reconcile(ctx, viewOf(recovered)) {
		t.Fatalf("%s: the recovery can't be completed", what)
	}
	p = l.lead(t)
	if p.Group().Replica() != 105 || p.Group().Status().Term <= 5000 {
		t.Fatalf("%s: replica %d, term %d", what, p.Group().Replica(), p.Group().Status().Term)
	}
	if o, _ := p.Offsets(); o.HighWatermark != loneBatches {
		t.Fatalf("%s: %d records, %d were there", what, o.HighWatermark, loneBatches)
	}
	appendBatches(t, p, 1)
	for offset := range int64(loneBatches + 1) {
		if b := fixture.ReadAll(t, p, offset, 1); len(b) == 0 {
			t.Fatalf("%s: nothing at offset %d", what, offset)
		}
	}
	names, err := mem.List("/data/partitions")
	if err != nil || strings.Join(names, " ") != "105 71.set-aside" {
		t.Fatalf("%s: partitions %v, %v", what, names, err)
	}
	if l.r.Reconcile(ctx, viewOf(before)); len(l.r.open) != 1 || l.r.open[105] == nil {
		t.Fatalf("%s: an old view has opened replicas: %v", what, l.r.open)
	}
	return crashed
}
