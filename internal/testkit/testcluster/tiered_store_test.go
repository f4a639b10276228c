package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func (s *tiered) awaitPurged(topicID string) {
	s.t.Helper()
	testwait.True(s.t, "the deleted topic's objects to go", func() bool {
		left, err := filepath.Glob(filepath.Join(s.storeDir, "*", topicID, "*", "[0-9]*"))
		return err == nil && len(left) == 0
	})
}

func TestNodeWithAnotherStoreLosesNothing(t *testing.T) {
	t.Parallel()
	var private string
	s := startTiered(t, 3, func(cfg *node.Config) {
		if private != "" {
			cfg.ObjectStore, cfg.TieredStorage = nil, private
		}
	})
	s.create("plain", 1)
	s.createTiered("t", 3)
	s.createTiered("empty", 3)
	s.writeCold("t", 2)
	s.Stop(3)
	private = t.TempDir()
	s.Restart(3)
	testwait.True(t, "node 3 to be named", func() bool {
		return strings.Contains(fmt.Sprint(alterResult(s.admin.ValidateAlterTopicConfigs(t.Context(), configChanges(enableTiering), "plain"))), "node 3: the marker")
	})
	for id := 1; id <= 2; id++ { // otherwise node 3 leads nothing that is tiered
		s.putKey(fmt.Sprint("ops/drain-", id), fmt.Sprintf(`{"kind":"drain","node":%d}`, id))
	}
	for _, topic := range []string{"t", "empty"} {
		s.metadata(t).await("node 3 to lead", func(v *cluster.View) bool { return len(v.Status[3].Leads[topic]) > 0 })
		for range 4 {
			s.write(topic, segmentRecords)
		}
	}
	s.awaitFinding(t, 3, "tiered-uploads-failing", "node 3")
	s.Stop(3)
	if files, err := os.ReadDir(private); err != nil || len(files) > 0 {
		t.Errorf("the other directory has %v: %v", files, err)
	}
	testwait.For(t, "a dead node not to block tiering", func() error { return s.alterSettings("plain", enableTiering) })
	for _, topic := range []string{"t", "empty"} {
		s.writeCold(topic, 1)
		s.read(topic)
	}
}

func TestTieringOutlivesEtcd(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 3)
	s.write("t", 1)
	keys, before := s.metadata(t).store.Keys(), valuesOf[cluster.TieredStorage](s.sharded, "tiered-storage")[0]
	s.Etcd.Stop()
	s.writeCold("t", 1)
	s.Etcd.Restart(t)
	testwait.For(t, "etcd to be emptied", func() error {
		_, err := s.etcd.Delete(t.Context(), "/raftsman/", clientv3.WithPrefix())
		return err
	})
	s.writeCold("t", 1)
	s.restoreMetadata(keys)
	if after := valuesOf[cluster.TieredStorage](s.sharded, "tiered-storage"); len(after) != 1 || after[0].ID != before.ID || !slices.Equal(after[0].Nodes, before.Nodes) {
		t.Fatalf("restored %+v, want %+v", after, before)
	}
	s.writeCold("t", 1)
	s.read("t")
}

func TestObjectsAreDeletedAfterEtcdForgetsTiering(t *testing.T) {
	t.Parallel()
	s, old, topics := startTiered(t, 3), t.TempDir(), []string{"deleted", "disabled"}
	for _, topic := range topics {
		s.createTiered(topic, 1, "remote.storage.enable=false")
	}
	s.Etcd.Stop()
	mustSucceed(t, os.CopyFS(old, os.DirFS(s.Etcd.Dir())))
	s.Etcd.Restart(t)
	keys, ids := s.metadata(t).store.Keys(), []string(nil)
	for _, topic := range topics {
		testwait.For(t, "tiering to be on", func() error { return s.alterSettings(topic, enableTiering) })
		s.writeCold(topic, 1)
		ids = append(ids, s.assignment(topic, 0).TopicID)
	}
	s.Etcd.Stop()
	s.Etcd.Wipe(t)
	mustSucceed(t, os.CopyFS(s.Etcd.Dir(), os.DirFS(old)))
	s.Etcd.Restart(t)
	s.restoreMetadata(keys)
	testwait.For(t, "tiering to be off", func() error {
		return s.alterSettings("disabled", "remote.storage.enable=false remote.log.delete.on.disable=true")
	})
	testwait.For(t, "the deletion", func() error {
		_, err := s.admin.DeleteTopic(t.Context(), "deleted")
		return err
	})
	for _, id := range ids {
		s.awaitPurged(id)
	}
}

// The survivor has missed uploads, whose objects are now the only copy of acknowledged records.
func TestRecoveredShardKeepsAllObjects(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 1)
	s.writeCold("t", 2)
	// Node 1 then has every entry so far: it is part of the only majority.
	s.Stop(3)
	s.writeCold("t", 0)
	s.awaitEvicted("t", int64(s.written["t"][0]-segmentRecords))
	s.Restart(3)
	s.Cluster.inSync(t, "t", 3)
	s.Stop(1)
	survived := s.written["t"][0]
	s.writeCold("t", 2)
	s.Stop(2)
	s.Stop(3)
	objects := slices.DeleteFunc(s.objects("t", ".log"), func(path string) bool { return filepath.Base(path) < fmt.Sprintf("%020d", survived) })
	s.launch(1)
	testwait.True(t, "the recovery", func() bool { return s.recover(t, 1, "t", 2, 3) == "" })
	s.written["t"][0] = s.recoveredEnd("t")
	s.client = s.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.writeCold("t", 3)
	s.read("t")
	now := s.objects("t", ".log")
	if len(objects) == 0 || slices.ContainsFunc(objects, func(path string) bool { return !slices.Contains(now, path) }) {
		t.Errorf("the store had %v, and has %v", objects, now)
	}
}

func TestTopicIsRecreatedDuringUploads(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 2)
	s.writeCold("t", 1)
	old := s.assignment("t", 0).TopicID
	s.store.Set(faulty.Faults{Ops: faulty.Write, Suffix: ".log", Hang: true})
	s.write("t", segmentRecords)
	s.write("t", segmentRecords)
	testwait.True(t, "an upload", func() bool { return s.store.Counts().Hanging > 0 })
	_, err := s.admin.DeleteTopic(t.Context(), "t")
	mustSucceed(t, err)
	s.createTiered("t", 2)
	s.store.Heal()
	s.awaitPurged(old)
	s.Sync()
	s.client = s.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.writeCold("t", 2)
	s.read("t")
}

func TestPurgeOutlastsAControllerAndAnOutage(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	m := s.metadata(t)
	s.createTiered("t", 1)
	s.writeCold("t", 2)
	id := s.assignment("t", 0).TopicID
	s.putKey("topics/t", `{"config":{"remote.storage.enable":null}}`)
	m.await("tiering to be off", func(v *cluster.View) bool { return v.Topics.Get("t").TieringEpoch == 2 })
	s.read("t")

	s.store.Set(faulty.Faults{Down: true})
	_, err := s.admin.DeleteTopic(t.Context(), "t")
	mustSucceed(t, err)
	v := m.await("the deletion", func(v *cluster.View) bool { return v.Deleted[id].Tiered && v.Assignments.Len() == 0 })
	s.putKey("deleted/"+id, `{"topic":"t","deleted":"2020-01-01T00:00:00Z","tiered":true}`)
	s.Stop(v.Winner.Node)
	s.Restart(v.Winner.Node) // without the store
	kept := func() bool {
		s.putKey("deleted/plain", `{"topic":"plain","deleted":"2020-01-01T00:00:00Z"}`)
		testwait.True(t, "the controller to drop old tombstones", func() bool { return len(valuesOf[cluster.Tombstone](s.sharded, "deleted/plain")) == 0 })
		return len(valuesOf[cluster.Tombstone](s.sharded, "deleted/"+id)) > 0
	}
	if !kept() {
		t.Fatal("the tombstone went before the objects")
	}
	s.store.Heal()
	s.awaitPurged(id)
	testwait.True(t, "the tombstone to go", func() bool { return !kept() })
}
