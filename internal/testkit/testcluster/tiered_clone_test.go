package testcluster

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestForeignSignHoldsDeletionsUntilAClaim(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	s := startTiered(t, 3)
	s.createTiered("t", 1)
	s.writeCold("t", 3)
	mustSucceed(t, s.store.Put(t.Context(), fmt.Sprintf("%s/signs/99-%s-%[2]s", s.Member(1).Node.ClusterID(), token), []byte("staging")))
	s.awaitFinding(t, 2, "tiered-store-contested", "store-claim "+token)
	s.Sync()
	oldest := s.objects("t", ".log")[0]
	var trim kadm.Offsets
	trim.AddOffset("t", 0, 2*segmentRecords, -1)
	_, err := s.admin.DeleteRecords(t.Context(), trim)
	mustSucceed(t, err)
	if s.writeCold("t", 3); s.objects("t", ".log")[0] != oldest {
		t.Fatalf("%s was deleted", oldest)
	}
	s.putKey("store-claim", token)
	testwait.True(t, "the deletion", func() bool { return s.objects("t", ".log")[0] != oldest })
	s.awaitHealthy(t, 2)
	s.store.Set(faulty.Faults{Down: true})
	s.awaitFinding(t, 2, "tiered-store-unreachable", s.storeDir)
}

func TestRestartsAndARestoreAreNoClone(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 1)
	s.writeCold("t", 1)
	keys, id := s.metadata(t).store.Keys(), s.assignment("t", 0).TopicID
	for node := range int32(3) {
		s.Stop(node + 1)
		s.Restart(node + 1)
	}
	_, err := s.etcd.Delete(t.Context(), "/raftsman/", clientv3.WithPrefix())
	mustSucceed(t, err)
	s.writeCold("t", 1)
	s.restoreMetadata(keys)
	s.awaitHealthy(t, 1)
	s.putKey("topics/t", `{"delete":true}`)
	s.awaitPurged(id)
}
