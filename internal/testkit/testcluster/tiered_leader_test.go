package testcluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestLeaderWithoutStoreStepsAside(t *testing.T) {
	t.Parallel()
	stores := make(map[int32]*faulty.Store)
	s := startTiered(t, 3, readersByRack, func(cfg *node.Config) {
		if stores[cfg.NodeID] == nil {
			stores[cfg.NodeID] = faulty.Wrap(cfg.ObjectStore)
		}
		cfg.ObjectStore = stores[cfg.NodeID]
	})
	s.createTiered("t", 1)
	s.writeCold("t", 2)
	preferred := s.assignment("t", 0).Replicas[0].Node
	leads := func() bool { return slices.Contains(s.leaders(s.admin, "t", 1), preferred) }
	stays := func(want bool) {
		t.Helper()
		for range 30 {
			if pass(t, time.Second); leads() != want {
				t.Fatalf("node %d leads: got %t", preferred, !want)
			}
		}
	}
	testwait.True(t, "the preferred leader", leads)

	s.store.Set(faulty.Faults{Down: true})
	s.write("t", 2*segmentRecords) // so that the leader notices first
	stays(true)
	s.store.Heal()
	stays(true)

	stores[preferred].Set(faulty.Faults{Down: true})
	s.wantPolled("t", 0, s.consumerAt("t", 0, kgo.Rack(fmt.Sprint("rack", preferred))))
	stays(false)
	stores[preferred].Heal()
	testwait.True(t, "the leadership to return", leads)

	s.Stop(preferred)
	stores[preferred] = faulty.Wrap(objstore.Dir(vfs.OS, t.TempDir()))
	s.Restart(preferred)
	stays(false)
	s.putKey("ops/back", fmt.Sprintf(`{"kind":"transfer","topic":"t","partition":0,"node":%d}`, preferred))
	s.metadata(t).await("the transfer", func(v *cluster.View) bool { return v.Ops["back"].State == cluster.OpDone })
	testwait.True(t, "the leadership to leave again", func() bool { return !leads() })
}

func TestLeaderWithLimitedStoreStepsAside(t *testing.T) {
	t.Parallel()
	for name, faults := range map[string]faulty.Faults{
		"tiered-uploads-failing": {Ops: faulty.Write, Down: true},
		"tiered-reads-failing":   {Ops: faulty.Read, Suffix: ".log", Down: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stores := make(map[int32]*faulty.Store)
			s := startTiered(t, 3, func(cfg *node.Config) {
				stores[cfg.NodeID] = faulty.Wrap(cfg.ObjectStore)
				cfg.ObjectStore = stores[cfg.NodeID]
			})
			s.createTiered("t", 1)
			s.writeCold("t", 2)
			preferred := s.assignment("t", 0).Replicas[0].Node
			leads := func() bool { return slices.Contains(s.leaders(s.admin, "t", 1), preferred) }
			settles := func(want bool, seconds int) {
				t.Helper()
				testwait.True(t, fmt.Sprint("leadership to be ", want), func() bool { return leads() == want })
				for range seconds {
					if pass(t, time.Second); leads() != want {
						t.Fatalf("node %d leads: got %t", preferred, !want)
					}
				}
			}
			settles(true, 0)
			stores[preferred].Set(faults)
			s.store.Set(faults)
			s.write("t", 2*segmentRecords)
			reader := s.consumerAt("t", 0)
			s.awaitFinding(t, preferred, name, "t/0")
			settles(true, 30) // all nodes have the fault
			s.store.Heal()
			settles(false, 70) // longer than a failed read is remembered
			s.wantPolled("t", 0, reader)
			s.awaitFinding(t, 1, "tiered-access-limited", fmt.Sprint("node ", preferred))
			stores[preferred].Heal()
			settles(true, 0)
		})
	}
}
