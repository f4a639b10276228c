package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// fedStore is a Store that gets its events from a test instead of etcd.
type fedStore struct {
	*Store
	t    *testing.T
	disk *vfs.Mem
}

func openFed(t *testing.T, disk *vfs.Mem) fedStore {
	t.Helper()
	s, err := New(Options{Client: &clientv3.Client{}, Cluster: "test", FS: disk, Dir: "."})
	if err != nil {
		t.Fatal(err)
	}
	return fedStore{s, t, disk}
}

// newFed returns a saved store with so many topics of one partition.
func newFed(t *testing.T, level, topics int) fedStore {
	s := openFed(t, vfs.NewMem())
	s.adopt(picture{items: map[string]item{}}) // in place of the first load
	s.feed("meta", Meta{ClusterID: "c", Epoch: 1})
	s.feed("level", Level{Level: level})
	for i := range topics {
		name := fmt.Sprint("t", i)
		s.feed("topics/"+name, topicWith(name, "retention.ms", "1"))
		s.feed("assignments/"+name+"/0", assignmentIn(name, 1))
	}
	s.must(s.Save())
	return s
}

func topicWith(id, setting, value string) Topic {
	return Topic{ID: id, Partitions: 1, ReplicationFactor: 1, Config: map[string]string{setting: value}}
}

func assignmentIn(id string, shard int32) Assignment {
	return Assignment{TopicID: id, Shard: shard, Slot: uint32(shard), Placement: Placement{Epoch: 1, Generation: 1, Replicas: []Replica{{Node: shard + 1, ID: 1, Incarnation: "i"}}}}
}

func (s fedStore) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// feed puts a key, or deletes it if value is nil.
func (s fedStore) feed(rel string, value any) {
	s.t.Helper()
	data, err := Encode(value)
	ev := &clientv3.Event{Kv: &mvccpb.KeyValue{Key: []byte(s.keys.base + rel), Value: data, CreateRevision: 1, ModRevision: s.View().Revision + 1}}
	if value == nil {
		ev.Type = mvccpb.DELETE
	}
	s.must(errors.Join(err, s.take([]*clientv3.Event{ev})))
}

func (s fedStore) dump() []byte {
	data, err := s.Picture()
	s.must(err)
	return data
}

func (s fedStore) viewFile() []byte {
	data, err := vfs.ReadFile(s.disk, diskName, maxDiskSize)
	s.must(err)
	return data
}

func (s fedStore) changeRandomly(rnd *rand.Rand) {
	name := fmt.Sprint("t", rnd.IntN(20))
	switch rnd.IntN(7) {
	case 0, 1:
		s.feed("topics/"+name, topicWith(name, "retention.ms", fmt.Sprint(rnd.Int32())))
	case 2:
		s.feed("assignments/"+name+"/0", assignmentIn(name, rnd.Int32N(3)))
	case 3:
		s.feed("deleted/"+name, Tombstone{Topic: name, Deleted: time.Unix(1e9, 0)})
	case 4:
		s.feed("topics/"+name, nil) // without a tombstone, the view keeps it
	case 5:
		s.feed("assignments/"+name+"/0", nil)
	case 6:
		s.feed("status/1", NodeStatus{Node: 1, Assignments: rnd.Int64()})
	}
}

// A view that was built and saved change by change equals the one that is built at once after a crash.
func TestIncrementalViewEqualsReloaded(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.For(t), 0))
	s, series := newFed(t, featurelevel.Merges, 300), map[string]bool{}
	for round := range 50 {
		for range 1 + rnd.IntN(6) {
			s.changeRandomly(rnd)
		}
		s.must(s.Save())
		series[s.series.id] = true
		restarted := openFed(t, s.disk.Image(rnd))
		a, b := s.View(), restarted.View()
		if !bytes.Equal(s.dump(), restarted.dump()) || !reflect.DeepEqual([]any{a.Topics, a.Assignments, a.Deleted, a.Status}, []any{b.Topics, b.Assignments, b.Deleted, b.Status}) {
			t.Fatalf("round %d: the views differ", round)
		}
	}
	if names, _ := s.disk.List(changesDir); len(series) < 2 || len(series) > 4 || len(names) != s.series.files {
		t.Errorf("view.json was written %d times, and %d change files are left of which it needs %d", len(series), len(names), s.series.files)
	}
}

func TestCrashDuringSaveKeepsOldOrNewView(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.For(t), 0))
	for ops, crashed := int64(0), true; crashed; ops++ {
		s := newFed(t, featurelevel.Merges, seriesKeys/2)
		s.series.room = 1 // so the saves are a change file, view.json, and a change file
		s.disk.ArmCrash(ops)
		var old []byte
		crashed = false
		for i := 0; i < 3 && !crashed; i++ {
			old = s.dump()
			s.feed("topics/t0", topicWith("t0", "retention.ms", fmt.Sprint(i)))
			crashed = s.Save() != nil
		}
		if got := openFed(t, s.disk.Image(rnd)).dump(); !bytes.Equal(got, s.dump()) && (!crashed || !bytes.Equal(got, old)) {
			t.Fatalf("a crash after %d operations has lost a saved change", ops)
		}
	}
}

func TestFailedSaveLosesNoChange(t *testing.T) {
	t.Parallel()
	s := newFed(t, featurelevel.Merges, seriesKeys/2)
	s.feed("status/1", NodeStatus{Node: 1})
	s.opts.FS = vfs.NewFail(s.disk, func(vfs.Op, string) error { return errors.New("full") })
	if s.Save() == nil {
		t.Fatal("no error")
	}
	s.opts.FS = s.disk
	if s.must(s.Save()); !bytes.Equal(openFed(t, s.disk).dump(), s.dump()) {
		t.Error("the change is missing")
	}
}

func TestCorruptChangeFileQuarantinesView(t *testing.T) {
	t.Parallel()
	for what, spoil := range map[string]func(s fedStore) error{
		"a missing change file": func(s fedStore) error { return s.disk.Remove(changeFile(".", s.series.id, 1)) },
		"a missing directory":   func(s fedStore) error { return s.disk.RemoveAll(changesDir) },
		"a malformed change file": func(s fedStore) error {
			return vfs.WriteFileAtomic(s.disk, changeFile(".", s.series.id, 2), []byte("{"))
		},
	} {
		s := newFed(t, featurelevel.Merges, seriesKeys/2)
		for range 2 {
			s.feed("status/1", NodeStatus{Node: 1})
			s.must(s.Save())
		}
		if s.must(spoil(s)); openFed(t, s.disk).View().Source != SourceNone {
			t.Errorf("a view with %s is used", what)
		}
	}
}

// A reload replaces the keys without events, so no change file can describe it.
func TestReloadIsSavedWhole(t *testing.T) {
	t.Parallel()
	s := newFed(t, featurelevel.Merges, seriesKeys)
	items := maps.Clone(s.items)
	delete(items, "topics/t0")
	s.adopt(picture{memory: s.memory, items: items})
	s.feed("status/1", NodeStatus{Node: 1})
	if s.must(s.Save()); !bytes.Equal(openFed(t, s.disk).dump(), s.dump()) {
		t.Error("the saved view lacks what the reload has changed")
	}
}

// An operator copies only view.json from a stopped node.
func TestClosedStoreNeedsNoChangeFiles(t *testing.T) {
	t.Parallel()
	s := newFed(t, featurelevel.Merges, seriesKeys/2)
	s.feed("status/1", NodeStatus{Node: 1})
	s.must(errors.Join(s.Save(), s.Close(), s.disk.RemoveAll(changesDir)))
	if !bytes.Equal(openFed(t, s.disk).dump(), s.dump()) {
		t.Error("view.json lacks the change")
	}
}

// Release 0.2.0 reads only view.json, and must find the raised level there.
func TestChangeFilesNeedFeatureLevel(t *testing.T) {
	t.Parallel()
	s := newFed(t, featurelevel.Shards, seriesKeys/2)
	check := func(rel string, value any, rewritten bool) {
		t.Helper()
		before, used := s.viewFile(), s.disk.Used()
		s.feed(rel, value)
		if s.must(s.Save()); bytes.Equal(before, s.viewFile()) == rewritten || s.disk.Used()-used > blockBytes {
			t.Errorf("want view.json rewritten: %v; the disk has %d more bytes", rewritten, s.disk.Used()-used)
		}
	}
	check("status/1", NodeStatus{Node: 1}, true)
	check("level", Level{Level: featurelevel.Merges}, true)
	check("status/1", nil, false)
}

func TestAspectsOfChanges(t *testing.T) {
	t.Parallel()
	s := newFed(t, featurelevel.Merges, 1)
	wake, cancel := s.SubscribeTo(Layout)
	defer cancel()
	check := func(rel string, value any, want Aspects) {
		t.Helper()
		if len(wake) > 0 {
			<-wake
		}
		old, got := s.View(), Aspects(0)
		s.feed(rel, value)
		for i := range aspectCount {
			if s.View().Differs(old, 1<<i) {
				got |= 1 << i
			}
		}
		if woken := len(wake) > 0; got != want || woken != (want&Layout != 0) {
			t.Errorf("aspects %04b, want %04b; the subscriber was woken: %v", got, want, woken)
		}
	}
	check("topics/t0", topicWith("t0", "retention.ms", "5"), TopicSettings)
	check("topics/t0", topicWith("t0", "retention.ms", "5d"), TopicSettings|Layout)
	check("topics/t0", topicWith("t0", "raftsman.shared", "false"), TopicSettings|Layout)
	check("topics/t0", topicWith("new", "raftsman.shared", "false"), TopicSettings|Layout)
	check("assignments/t0/0", assignmentIn("t0", 2), Layout)
	check("nodes/1", Node{Node: 1, Incarnation: "i"}, Reports|Layout)
	check("nodes/1", Node{Node: 1, Incarnation: "i", Room: 5}, Reports)
	check("nodes/1", nil, Reports|Layout)
	check("status/1", NodeStatus{Node: 1}, Reports)
	check("status/1", "invalid", Reports|Layout)
	check("status/1", NodeStatus{Node: 1}, Reports|Layout)
	check("acls/a", nil, Clients)
	check("producer-ids", Counter{Next: 5}, Clients)
	check("unknown", 1, 0)
	old := s.View()
	if s.freeze("why", false); !s.View().Differs(old, Layout) {
		t.Error("a freeze goes unnoticed")
	}
}
