package tierstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/election"
)

// A rig runs the steps of services one by one, under one leadership.
type rig struct {
	*testing.T
	etcd       *clientv3.Client
	metadata   *cluster.Store
	leadership *election.Leadership
}

func newRig(t *testing.T) *rig {
	t.Parallel()
	return newRigIn(t, testetcd.Start(t).Client(t), "test", featurelevel.Known)
}

func newRigIn(t *testing.T, etcd *clientv3.Client, name string, level int) *rig {
	r := &rig{T: t, etcd: etcd}
	var err error
	r.metadata, err = cluster.New(cluster.Options{Client: r.etcd, Cluster: name})
	r.must(err)
	_, err = r.metadata.EnsureMeta(t.Context())
	r.must(err)
	_, err = etcd.Put(t.Context(), r.metadata.Keys().Level(), fmt.Sprintf(`{"level":%d}`, level))
	r.must(err)
	done := make(chan error, 1)
	go func() { done <- r.metadata.Run(t.Context()) }()
	t.Cleanup(func() { <-done })
	session, err := election.NewSession(t.Context(), r.etcd, election.SessionConfig{TTL: time.Minute})
	r.must(err)
	t.Cleanup(func() { session.Close(context.Background()) })
	r.leadership, err = election.Campaign(t.Context(), session, r.metadata.Keys().Election(), []byte(`{"node":1}`))
	r.must(err)
	testwait.True(t, "the controller", func() bool { return r.metadata.View().Winner != nil })
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// set writes a key, or deletes it for nil.
func (r *rig) set(key string, value any) {
	data, err := cluster.Encode(value)
	r.must(err)
	op := clientv3.OpPut(r.metadata.Keys().Base()+key, string(data))
	if value == nil {
		op = clientv3.OpDelete(r.metadata.Keys().Base() + key)
	}
	resp, err := r.etcd.Txn(r.Context()).Then(op).Commit()
	r.must(err)
	testwait.True(r, key, func() bool { return r.metadata.View().Revision >= resp.Header.Revision })
}

func newStore() *faulty.Store { return faulty.Wrap(objstore.Dir(vfs.NewMem(), "/store")) }

func (r *rig) node(id int32, objects objstore.Store) *Service {
	s := New(Options{Self: id, ClusterID: "c", Objects: objects, Metadata: r.metadata, Logger: slog.New(slog.DiscardHandler), Changed: func() {}, Board: new(jobs.Board)})
	s.opts.Address, s.mayPurge = func() string { return "host" }, func(context.Context) error { return nil }
	s.Lead(r.leadership)
	return s
}

// settle repeats a task's step, and returns its last error.
func (r *rig) settle(t task) (err error) {
	for range 3 {
		_, err = t.step(r.Context(), r.metadata.View())
	}
	return err
}

func (r *rig) id() string { return r.metadata.View().TieredStorage.ID }

func (r *rig) registers(s *Service, id, problem string) {
	r.Helper()
	_ = r.settle(s.watching)
	if gotID, got := s.Registration(); gotID != id || !strings.Contains(got, problem) || (got == "") != (problem == "") {
		r.Fatalf("registers %q and %q, want %q and %q", gotID, got, id, problem)
	}
}

func TestMarkerInUseIsNeverReplaced(t *testing.T) {
	r, wrong, right, empty := newRig(t), newStore(), newStore(), newStore()
	r.must(r.settle(r.node(1, wrong).writing))
	first := r.id()
	r.set("nodes/2", cluster.Node{Node: 2, Incarnation: "i", StoreID: first})
	s := r.node(1, right)
	r.must(r.settle(s.writing))
	r.registers(s, "", "is missing") // node 2 still has the first store
	r.set("nodes/2", nil)
	r.must(r.settle(s.writing))
	id := r.id()
	r.registers(s, id, "")
	r.registers(r.node(2, wrong), "", "another store")

	r.set("topics/t", cluster.Topic{ID: "t", Partitions: 1, ReplicationFactor: 1, TieringEpoch: 1})
	r.must(r.settle(r.node(2, wrong).writing))
	r.must(r.settle(r.node(2, empty).writing))
	r.registers(s, id, "")
	r.set("tiered-storage", nil)
	if err := r.settle(r.node(2, empty).writing); !isMismatch(err) || errors.Is(err, fs.ErrNotExist) || empty.Counts().Writes > 0 {
		t.Fatalf("an empty store got %+v: %v", empty.Counts(), err)
	}
	r.must(r.settle(s.writing))
	r.registers(s, id, "")

	right.Set(faulty.Faults{Down: true})
	r.registers(s, id, "")
	r.registers(r.node(2, right), "", "check that the store is up")
	right.Heal()
	r.must(right.Put(t.Context(), "c/store", []byte("?")))
	r.registers(s, "", "corrupt")
	r.must(empty.Put(t.Context(), "c/store", []byte(id)))
	r.registers(r.node(2, empty), id, "") // a copy
}

func TestFormerControllersMarkerLandsLate(t *testing.T) {
	r, store := newRig(t), newStore()
	former, next := r.node(1, store), r.node(2, store)
	r.registers(former, "", cluster.ErrStorePending.Error())
	store.Set(faulty.Faults{Late: true})
	_ = r.settle(former.writing)
	r.registers(former, "", "may write to it")
	first := r.id()
	store.Heal()
	r.must(r.settle(next.writing))
	id := r.id()
	r.must(store.Land(t.Context()))
	r.must(r.settle(next.writing))
	r.registers(former, id, "")
	if id == first {
		t.Error("two nodes wrote the same id, which would make private directories look shared")
	}
}

func TestPurge(t *testing.T) {
	r, store := newRig(t), newStore()
	s := r.node(1, store)
	r.must(r.settle(s.writing))
	for _, name := range []string{"c/a/0/1.log", "c/a/1/1.log", "c/ab/0/1.log"} {
		r.must(store.Put(t.Context(), name, []byte{1}))
	}
	fresh := cluster.Tombstone{Topic: "t", Deleted: time.Now(), Tiered: true}
	old := cluster.Tombstone{Topic: "t", Deleted: time.Now().Add(-controller.TombstoneLife), Tiered: true}
	before := store.Counts()
	r.set("deleted/plain", cluster.Tombstone{Topic: "plain", Deleted: old.Deleted})
	r.set("deleted/ab/0", old)
	r.must(r.settle(s.purges))
	r.set("frozen", cluster.Freeze{})
	r.set("deleted/a", fresh)
	if r.must(r.settle(s.purges)); store.Counts() != before {
		t.Fatalf("requests rose from %+v to %+v", before, store.Counts())
	}
	r.set("frozen", nil)
	if other := r.node(2, newStore()); !isMismatch(r.settle(other.purges)) || other.Purged("a", old) {
		t.Fatal("a purge of another store counts")
	}
	if r.must(r.settle(s.purges)); store.Counts().Deletes != 2 || s.Purged("a", fresh) {
		t.Fatalf("the first purge made %+v, or counts as the last", store.Counts())
	}

	// A week later, a late upload is there.
	r.must(store.Put(t.Context(), "c/a/0/2.log", []byte{1}))
	r.set("deleted/a", old)
	s.purged["a"] = old.Deleted.Add(time.Hour)
	store.Set(faulty.Faults{Ops: faulty.Delete, Down: true})
	if r.settle(s.purges) == nil || s.Purged("a", old) {
		t.Fatal("a failed purge counts")
	}
	store.Heal()
	r.must(r.settle(s.purges))
	var left []string
	r.must(store.List(t.Context(), "c/", func(name string, _ int64) error { left = append(left, name); return nil }))
	if strings.Join(left, " ") != "c/ab/0/1.log c/store" || !s.Purged("a", old) {
		t.Fatalf("the last purge left %v, or does not count", left)
	}
}

func TestPurgeRemovesCrashedUploads(t *testing.T) {
	r, disk := newRig(t), vfs.NewMem()
	s := r.node(1, objstore.Dir(disk, "/store"))
	r.must(r.settle(s.writing))
	r.must(disk.MkdirAll("/store/c/a/0/1.log.tmp"))
	r.must(vfs.WriteFileAtomic(disk, "/store/c/a/0/1.log.tmp/x.tmp", []byte{1}))
	r.set("deleted/a", cluster.Tombstone{Topic: "t", Deleted: time.Now(), Tiered: true})
	r.must(r.settle(s.purges))
	if _, err := disk.Stat("/store/c/a"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the topic's directory is left: %v", err)
	}
}
