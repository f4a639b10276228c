package controller

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// TestRepairsStopAtTheProducersShare: whatever the disks' sizes, a rebuild or decommission takes what fits with a few
// splits, says that the rest lacks space, and completes when a node is added.
func TestRepairsStopAtTheProducersShare(t *testing.T) {
	const partitionBytes = 40 << 20
	for _, event := range []string{"away 4", `ask o {"kind":"decommission","node":4}`} {
		for percentFull := int64(40); percentFull <= 90; percentFull += 5 {
			m := newShardModel(t, 4)
			m.Level.Level = featurelevel.Merges
			m.facts.ShardsPerNode = 1
			m.say("topic a id=a partitions=48 rf=3")
			m.settle()
			capacity := 36 * partitionBytes * 100 / percentFull
			disk := func(int32) int64 { return capacity }
			m.fill(partitionBytes, disk)
			m.say("paused") // the balancer splits for other reasons
			m.say("%s", event)
			m.fill(partitionBytes, disk)

			replicas, _ := m.counts()
			allowed := max(36, int(capacity*70/100/partitionBytes))
			for _, id := range []int32{1, 2, 3} {
				if replicas[id] > allowed || replicas[id] < min(allowed-1, 48) {
					t.Errorf("%s at %d%%: %v, and %d fit on a node", event, percentFull, replicas, allowed)
				}
			}
			if m.splits > 2*3 || m.lacksRoom() != replicas[4] {
				t.Errorf("%s at %d%%: %d splits, and %d replicas lack room: %v", event, percentFull, m.splits, m.lacksRoom(), replicas)
			}
			if op, asked := m.Ops["o"]; asked && strings.Contains(op.Reason, "cannot finish") != (replicas[4] > 0) {
				t.Errorf("%s at %d%%: %v, and it says %q", event, percentFull, replicas, op.Reason)
			}

			m.say("node 5 room=%d", 2*capacity)
			m.fill(partitionBytes, func(node int32) int64 {
				if node == 5 {
					return 2 * capacity
				}
				return capacity
			})
			if replicas, _ := m.counts(); replicas[4] != 0 || m.lacksRoom() != 0 {
				t.Errorf("%s at %d%%, with a new node: %v", event, percentFull, replicas)
			}
		}
	}
}

// TestEqualNodeReplacesACrowdedOne: a replacement is no fuller than the others, so growth does not keep it empty.
func TestEqualNodeReplacesACrowdedOne(t *testing.T) {
	const partitionBytes = 40 << 20
	m := newShardModel(t, 3)
	m.say("topic a id=a partitions=48 rf=3")
	m.settle()
	disk := func(int32) int64 { return 48 * partitionBytes * 100 / 85 }
	m.fill(partitionBytes, disk)
	m.say("away 3")
	m.say("node 4 room=%d", disk(4))
	m.fill(partitionBytes, disk)
	if replicas, _ := m.counts(); replicas[4] != 48 {
		t.Errorf("replicas %v", replicas)
	}
}

// lacksRoom returns how many replicas the next plan finds no room for.
func (m *shardModel) lacksRoom() (replicas int) {
	m.tell()
	for _, c := range Plan(&m.View, m.facts) {
		if c.Kind == cluster.Blocked {
			replicas += c.LacksRoom
		}
	}
	return replicas
}
