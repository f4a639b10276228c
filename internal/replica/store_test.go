package replica

import (
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func diskReplicas(t *testing.T, fsys vfs.FS) *Manager {
	t.Helper()
	r, err := NewManager(Options{FS: fsys, Dir: "/data/partitions", Self: 1, Incarnation: "i1", Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestRemovalIsFinished: what a crash left of a replica that was being removed goes
// at the next start; a replica's own directory stays.
func TestRemovalIsFinished(t *testing.T) {
	fsys := vfs.NewMem()
	r := diskReplicas(t, fsys)
	for _, replica := range []uint64{7, 8} {
		if err := r.writeReplicaFile(replicaFile{Topic: "t", TopicID: "x", Replica: replica}); err != nil {
			t.Fatal(err)
		}
	}
	if err := fsys.Rename(r.ReplicaDir(7), r.ReplicaDir(7)+removedSuffix); err != nil {
		t.Fatal(err)
	}
	r = diskReplicas(t, fsys)
	if len(r.onDisk) != 1 || r.onDisk[8].Topic != "t" {
		t.Fatalf("found %v, want replica 8", r.onDisk)
	}
	if _, err := fsys.Stat(r.ReplicaDir(7) + removedSuffix); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the removed replica is still there: %v", err)
	}
}

// TestUnreadableReplicaFile: replica.json lies on a sector that can't be read. Its
// assignment says what was in it.
func TestUnreadableReplicaFile(t *testing.T) {
	mem := vfs.NewMem()
	r := diskReplicas(t, mem)
	want := replicaFile{Topic: "t", TopicID: "x", Index: 3, Replica: 7}
	if err := r.writeReplicaFile(want); err != nil {
		t.Fatal(err)
	}
	name := vfs.Join(r.ReplicaDir(7), replicaFileName)
	r.Fs = vfs.NewFail(mem, func(op vfs.Op, file string) error {
		if op == vfs.OpRead && file == name {
			return syscall.EIO
		}
		return nil
	})
	r.onDisk = make(map[uint64]replicaFile)
	r.view = func() *cluster.View {
		return &cluster.View{Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{
			{Topic: "t", Partition: 3}: {TopicID: "x", Placement: cluster.Placement{Replicas: []cluster.Replica{{ID: 7, Node: 1}}}},
		})}
	}
	if err := r.scan(); err != nil || r.onDisk[7] != want {
		t.Fatalf("found %+v, %v", r.onDisk, err)
	}
}

// TestForgottenTopic: a replica whose topic was deleted while the node was away for too
// long is named in the log, once, with its directory.
func TestForgottenTopic(t *testing.T) {
	r := diskReplicas(t, vfs.NewMem())
	var said strings.Builder
	r.log = slog.New(slog.NewTextHandler(&said, nil))
	r.onDisk[7] = replicaFile{Topic: "t", TopicID: "x", Replica: 7}
	again := cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "y"}})
	for _, c := range []struct {
		name string
		view cluster.View
		want int
	}{
		{"nothing is known yet", cluster.View{}, 0},
		{"etcd is not what it was", cluster.View{Source: cluster.SourceEtcd, Frozen: "it was restored"}, 0},
		{"it is forgotten", cluster.View{Source: cluster.SourceEtcd, Topics: again}, 1},
		{"it still is", cluster.View{Source: cluster.SourceEtcd, Topics: again}, 1},
	} {
		r.view = func() *cluster.View { return &c.view }
		r.Reconcile(t.Context(), &c.view)
		if got := strings.Count(said.String(), "dir=/data/partitions/7 "); got != c.want {
			t.Errorf("%s: told %d times, want %d", c.name, got, c.want)
		}
	}
}

// TestClosedFormer: which replicas on disk are opened though no assignment names
// them.
func TestClosedFormer(t *testing.T) {
	r := &Manager{open: make(map[uint64]*Replica), onDisk: map[uint64]replicaFile{7: {Topic: "t", TopicID: "x", Replica: 7}}}
	topics := cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "x"}})
	for _, c := range []struct {
		name  string
		view  cluster.View
		named bool
		want  int
	}{
		{"no assignment names it", cluster.View{Source: cluster.SourceEtcd, Topics: topics}, false, 1},
		{"an assignment names it", cluster.View{Source: cluster.SourceEtcd, Topics: topics}, true, 0},
		{"nothing is known yet", cluster.View{Topics: topics}, false, 0},
		{"the topic is missing", cluster.View{Source: cluster.SourceEtcd}, false, 0},
		{"the topic is another one", cluster.View{Source: cluster.SourceEtcd, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "y"}})}, false, 0},
		{"the topic was deleted", cluster.View{Source: cluster.SourceEtcd, Topics: topics, Deleted: map[string]cluster.Tombstone{"x": {}}}, false, 0},
	} {
		if got := len(r.closedUnassigned(&c.view, map[uint64]bool{7: c.named})); got != c.want {
			t.Errorf("%s: %d are opened, want %d", c.name, got, c.want)
		}
	}
}
