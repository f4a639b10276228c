package controller

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestAcceptRollback(t *testing.T) {
	const accept = `{"kind":"accept-rollback","force":true}`
	for name, c := range map[string]struct {
		splitSteps            int // 1 creates the new shard, and 2 assigns its partition
		ops                   []string
		rolledBack, stateless int // replicas of the new shard
		want                  cluster.OpState
		recovered             bool
	}{
		"no rollback":           {1, []string{accept}, 0, 3, cluster.OpRefused, false},
		"without force":         {1, []string{`{"kind":"accept-rollback"}`}, 3, 3, cluster.OpRefused, false},
		"a replica has a state": {1, []string{accept}, 3, 2, cluster.OpDone, false},
		"during a split":        {1, []string{accept}, 1, 3, cluster.OpDone, true},
		"submitted twice":       {1, []string{accept, accept}, 3, 3, cluster.OpDone, true},
		"as the split ends":     {2, []string{accept}, 3, 3, cluster.OpDone, true},
		"after the split":       {3, []string{accept}, 3, 3, cluster.OpDone, true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newShardModel(t, 3)
			m.facts.ShardsPerNode = 1
			m.say("paused")
			m.say("topic t id=t partitions=4 rf=3")
			m.settle()
			m.hot = []uint32{2}
			for range c.splitSteps {
				m.step()
			}
			var shard int32
			for number := range m.Shards {
				shard = max(shard, number)
			}
			before := m.Shards[shard].Replicas
			for i, op := range c.ops {
				m.say("ask %d %s", i, op)
			}
			for m.headless[shard] = true; !m.Ops[fmt.Sprint(len(c.ops)-1)].State.Final(); {
				m.tell()
				for i, r := range before {
					s := m.Status[r.Node]
					if i < c.rolledBack {
						s.RolledBack = []uint64{r.ID}
					}
					if i < c.stateless {
						s.Stateless = map[uint64]int64{r.ID: int64(i % 2)} // the second has the most records
					}
					m.Status[r.Node] = s
				}
				if !m.act() {
					t.Fatalf("the operations are stuck: %+v", m.Ops)
				}
			}
			note := m.Shards[shard].Recovered
			if got := m.Ops["0"].State; m.splits != 1 || got != c.want || (note != nil) != c.recovered || note != nil && note.From != before[1].ID {
				t.Errorf("after %d splits, the operation is %s with the recovery %+v of %v", m.splits, got, note, before)
			}
		})
	}
}

// Shard 1 has the replicas 11 and 12, both without a state and with equally long copies.
func TestRollbackSeedsOnlyRevertedShards(t *testing.T) {
	f := func(script string, rolledBack uint64, want string) {
		t.Helper()
		s := newScene(t, `paused; nodes aaaaa; shard t 12 recovered={"term":5};`+script+`; ask z {"kind":"accept-rollback","force":true}`)
		for node := range int32(2) {
			status := s.Status[node+1]
			status.RolledBack, status.Stateless = []uint64{rolledBack}, map[uint64]int64{11: 7, 12: 7}
			s.Status[node+1] = status
		}
		s.act()
		note, op := s.Shards[1].Recovered, s.Ops["z"]
		if got := fmt.Sprint("from ", note.From, " in term ", note.Term); got != want || op.State != cluster.OpDone || op.Started == nil {
			t.Errorf("recovered %s, want %s: %+v", got, want, op)
		}
	}
	f("", 12, "from 11 in term 6")
	f("solo u 345; shard v 345; node 5 inc=new", 12, "from 11 in term 6")
	f("", 99, "from 0 in term 5")
	f("transfer s1 2", 12, "from 0 in term 5")
}
