package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// However operations on shards overlap, each plan passes checkPlan, and all operations end.
func TestOverlappingShardOperations(t *testing.T) {
	for seed := range testseed.Each(t, 30) {
		t.Run(fmt.Sprint("RAFTSMAN_SEED=", seed), func(t *testing.T) {
			m, rnd := newShardModel(t, 5), rand.New(rand.NewPCG(seed, 0))
			m.Level.Level, m.facts.ShardsPerNode, m.facts.Moves = featurelevel.Known, 1+rnd.IntN(2), 1+rnd.IntN(8)
			for i := range 120 {
				if m.disturb(i, rnd); rnd.IntN(3) == 0 {
					m.moving, m.lagging = rnd.IntN(3) == 0, []int32{1 + rnd.Int32N(15)}
					m.say("wait 5")
					m.step()
				}
			}
			for node := range 5 {
				m.say(`ask last%d {"kind":"undrain","node":%[1]d}`, node+1)
			}
			m.moving, m.lagging = false, nil
			m.settle()
			for id, op := range m.Ops {
				if !op.State.Final() {
					t.Errorf("operation %s does not end: %+v", id, op)
				}
			}
			slots := map[[2]int64]cluster.TopicPartition{}
			for tp, a := range m.Assignments.All() {
				slot := [2]int64{int64(a.Shard), int64(a.Slot)}
				if other, taken := slots[slot]; a.Shard != 0 && (taken || a.Slot >= m.Shards[a.Shard].NextSlot) {
					t.Errorf("%s has the slot %v, which is not reserved or belongs to %s", tp, slot, other)
				}
				slots[slot] = tp
			}
		})
	}
}

// disturb makes one random request, whose id is i.
func (m *shardModel) disturb(i int, rnd *rand.Rand) {
	topic, nodes := fmt.Sprint("t", rnd.IntN(3)), rnd.Perm(5)
	subject := fmt.Sprintf(`"topic":%q,"partition":%d`, topic, rnd.IntN(8))
	if shards := slices.Sorted(maps.Keys(m.Shards)); len(shards) > 0 && rnd.IntN(4) == 0 {
		subject = fmt.Sprint(`"shard":`, shards[rnd.IntN(len(shards))])
	}
	switch n, recent := rnd.IntN(20), fmt.Sprint(i-rnd.IntN(10)); {
	case m.Topics.Get(topic).ID == "":
		m.say("topic %s id=id%d partitions=8 rf=3", topic, i)
	case n == 0:
		m.say("delete %s", topic)
	case n == 1:
		m.say(`ask %d {"kind":"replication-factor","topic":%q,"replication_factor":%d}`, i, topic, 2+rnd.IntN(3))
	case n == 2:
		m.say(`ask %d {"kind":"merge","all_topics":true}`, i)
	case n < 6:
		m.say(`ask %d {"kind":%q,"node":%d}`, i, []string{"drain", "decommission", "undrain", "undrain"}[rnd.IntN(4)], 1+nodes[0]%2)
	case n < 9 && m.Ops[recent].Kind != "":
		m.say("cancel %s", recent)
	case n < 12:
		m.say(`ask %d {"kind":"transfer",%s,"node":%d}`, i, subject, nodes[0]+1)
	default:
		m.say(`ask %d {"kind":"move",%s,"replicas":[%d,%d,%d]}`, i, subject, nodes[0]+1, nodes[1]+1, nodes[2]+1)
	}
}
