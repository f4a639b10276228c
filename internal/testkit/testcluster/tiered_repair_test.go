package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// writeUploaded appends about so many segments to a topic with one partition, and waits for their upload.
func (s *tiered) writeUploaded(topic string, segments int) {
	for range segments {
		s.write(topic, segmentRecords)
	}
	testwait.True(s.t, "the uploads", func() bool { return s.offsetAt(topic, atNextUpload) >= int64(s.written[topic][0]-segmentRecords) })
}

func TestVerifyRepairsAnOlderCopyOfTheStore(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("t", 1)
	s.writeCold("t", 3)
	mustSucceed(t, s.alterSettings("t", "local.retention.bytes=-2"))
	s.Sync()
	s.writeUploaded("t", 6)
	objects := s.objects("t", "")
	for _, object := range objects[len(objects)-8:] {
		mustSucceed(t, os.Remove(object))
	}
	follower := s.assignment("t", 0).Replicas[1].Node
	v := s.mustVerify(follower, integrity.VerifyOptions{Repair: true})
	if d := v.differences; len(d) != 3 || !d[0].Repaired || !d[1].Repaired || !d[2].Repaired {
		t.Errorf("want a gap and two segments to be repaired, got %+v", v)
	}
	s.mustBeClean(follower)
	mustSucceed(t, s.alterSettings("t", "local.retention.bytes=1"))
	s.writeCold("t", 0)
	s.read("t")
}

func TestLeaderOnAnotherCopyEvictsNothing(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{3, 1, 2}, {3}} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			t.Parallel()
			var other string
			s := startTiered(t, 3, func(cfg *node.Config) {
				if other != "" {
					cfg.ObjectStore, cfg.TieredStorage = nil, other
				}
			})
			mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true))
			s.createTiered("a", 1)
			mustSucceed(t, s.reassign(replicas, 0))
			restartOn := func(dir string) {
				testwait.True(t, "the replicas", func() bool { p := detail(t, s.admin, "a"); return len(p.Replicas) == len(replicas) })
				if s.Stop(3); dir != s.storeDir {
					mustSucceed(t, os.CopyFS(dir, os.DirFS(s.storeDir)))
				}
				other = dir
				s.Restart(3)
				if len(replicas) > 1 {
					s.Cluster.inSync(t, "a", 3)
					s.mustOperate("lead-"+filepath.Base(dir), `{"kind":"transfer","topic":"a","partition":0,"node":3}`)
				}
				testwait.True(t, "node 3 to lead", func() bool { return detail(t, s.admin, "a").Leader == 3 })
			}
			restartOn(t.TempDir())
			s.writeUploaded("a", 5)
			s.awaitFinding(t, 1, "tiered-store-differs", other)
			testwait.True(t, "a refused eviction", func() bool { return s.total(`raftsman_tiered_failing_partitions{operation="evict"}`) > 0 })
			s.wantOffsetAt("a", atLocalStart, 0)
			restartOn(s.storeDir)
			s.writeCold("a", 0)
			s.read("a")
		})
	}
}
