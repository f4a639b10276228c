package testcluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestBusyTopicsSpreadOverNewNodes(t *testing.T) {
	if !simtest.Active() {
		t.Skip("it waits for minutes")
	}
	t.Parallel()
	s := startSharded(t, 3)
	for _, topic := range []string{"a", "b", "c"} {
		s.create(topic, 12)
	}
	s.create("busy", 12)
	s.create("small", 7)
	s.write("busy", 50)
	s.write("small", 1)
	m := s.metadata(t)
	for _, nodes := range []int32{6, 7} {
		for id := int32(len(s.nodes)) + 1; id <= nodes; id++ {
			s.launch(id)
			s.waitReady(id)
		}
		// The balancer has finished when it has changed nothing for longer than it waits with a merge.
		var changed time.Time
		var last string
		testwait.Within(10*time.Minute).True(t, "the balancer to finish", func() bool {
			if now := placements(m.store.View()); now != last {
				last = now
				changed = time.Now()
			}
			return time.Since(changed) > 45*time.Second
		})
		s.expectSpread("busy", int(nodes))
		s.expectSpread("small", int(nodes))
		if shards := len(m.store.View().Shards); shards > 2*int(nodes) {
			t.Errorf("%d nodes have %d shards", nodes, shards)
		}
		s.write("busy", 1)
	}
	s.read("busy")
	s.read("small")
}

// placements returns a text that changes with each move, split and merge.
func placements(v *cluster.View) string {
	revisions := map[int32]int64{}
	for number, g := range v.Shards {
		revisions[number] = g.ModRevision
	}
	return fmt.Sprint(revisions)
}

// expectSpread checks the leaders and replicas that clients see.
func (s *sharded) expectSpread(topic string, nodes int) {
	s.t.Helper()
	topics, err := s.admin.ListTopics(s.t.Context(), topic)
	mustSucceed(s.t, err)
	leaders := map[int32]int{}
	replicas := map[int32]int{}
	for _, p := range topics[topic].Partitions {
		leaders[p.Leader]++
		for _, id := range p.ISR {
			replicas[id]++
		}
	}
	partitions := len(s.written[topic])
	for id := range s.nodes {
		if off := leaders[id]*nodes - partitions; max(off, -off) >= nodes {
			s.t.Fatalf("on %d nodes, %s has the leaders %v", nodes, topic, leaders)
		}
		if off := replicas[id]*nodes - 3*partitions; max(off, -off) >= 2*nodes {
			s.t.Fatalf("on %d nodes, %s has the replicas %v", nodes, topic, replicas)
		}
	}
}
