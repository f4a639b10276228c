package testcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// numbered starts nodes with the topic "numbers", which has 100 records on all of them.
func numbered(t *testing.T, nodes int, tune func(*node.Config)) *Cluster {
	t.Helper()
	c := Start(t, nodes, tune)
	if _, err := kadm.NewClient(c.Client()).CreateTopic(t.Context(), 1, int16(nodes), nil, "numbers"); err != nil {
		t.Fatal(err)
	}
	produceMore(t, c, "numbers", 0, 100)
	c.inSync(t, "numbers", nodes)
	return c
}

// snapshot copies the directory of a node between a stop and a start. revert puts the copy
// back while the node is stopped.
func (c *Cluster) snapshot(t *testing.T, id int32) (revert func()) {
	t.Helper()
	c.Stop(id)
	kept := copyDir(t, c.dataDir(id))
	c.Restart(id)
	return func() {
		t.Helper()
		if err := errors.Join(os.RemoveAll(c.dataDir(id)), os.Rename(kept, c.dataDir(id))); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitFinding waits until a node's health has a finding of a kind that says some words.
func (c *Cluster) awaitFinding(t *testing.T, id int32, kind, words string) {
	t.Helper()
	testwait.For(t, kind+": "+words, func() error {
		var report health.Report
		if err := json.Unmarshal([]byte(c.read(t, id, "/health.json")), &report); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(report.Findings, func(f health.Finding) bool {
			return f.Kind == kind && strings.Contains(f.What+"; "+f.Do, words)
		}) {
			return fmt.Errorf("the findings are %+v", report.Findings)
		}
		return nil
	})
}

func (c *Cluster) producerID(t *testing.T, id int32) int64 {
	t.Helper()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), c.Client().Broker(int(id)))
	if err != nil || resp.ErrorCode != 0 {
		t.Fatal(err, resp)
	}
	return resp.ProducerID
}

// Records are on nodes 1 and 2 only. Node 2 is reverted and meets node 3, which never had
// them: these two must not elect a leader.
func TestRolledBackNodeMakesNoMajority(t *testing.T) {
	t.Parallel()
	for _, witness := range []string{"etcd", "a peer"} {
		t.Run(witness, func(t *testing.T) {
			t.Parallel()
			c := numbered(t, 3, func(cfg *node.Config) {
				cfg.RaftStore = map[string]string{"etcd": node.RaftStoreWAL, "a peer": node.RaftStoreBoltDB}[witness]
			})
			if witness == "etcd" {
				c.Stop(3)
			}
			revert := c.snapshot(t, 2)
			given := c.producerID(t, 2)
			if witness == "a peer" {
				c.inSync(t, "numbers", 3)
				c.Stop(3)
			}
			produceMore(t, c, "numbers", 100, 200)
			c.Stop(1)
			c.Stop(2)
			revert()
			if witness == "a peer" {
				c.Etcd.Cut()
			}
			c.Restart(3)
			c.launch(2)
			testwait.True(t, "node 2 to say why it is not ready", func() bool {
				status, says := c.probe(t, 2, "/readyz")
				return status != http.StatusOK && strings.Contains(says, "rolled back")
			})
			if witness == "a peer" {
				c.Etcd.Mend(t)
			}
			c.awaitFinding(t, 3, "partitions-without-majority", "node 2 was rolled back")
			if s := c.survivor(t, 3, "numbers"); s.Leader != 0 {
				t.Fatalf("node %d leads", s.Leader)
			}
			c.Restart(1)
			c.waitReady(2)
			c.inSync(t, "numbers", 3)
			produceMore(t, c, "numbers", 200, 210)
			checkNumbers(t, consume(t, c, "numbers", 210), 210)
			if again := c.producerID(t, 2); again <= given {
				t.Errorf("producer id %d, after %d", again, given)
			}
		})
	}
}

// All nodes are reverted, each when the one before is ready. The copies do not have the
// second topic at all.
func TestRolledBackInTurn(t *testing.T) {
	t.Parallel()
	c := numbered(t, 3, nil)
	reverts := []func(){c.snapshot(t, 1), c.snapshot(t, 2), c.snapshot(t, 3)}
	produceMore(t, c, "numbers", 100, 200)
	produceMore(t, c, "later", 0, 50)
	for i, revert := range reverts {
		c.Stop(int32(i + 1))
		revert()
		c.Restart(int32(i + 1))
	}
	checkNumbers(t, consume(t, c, "numbers", 200), 200)
	checkNumbers(t, consume(t, c, "later", 50), 50)
	c.inSync(t, "numbers", 3)
	c.mustBeClean(1)
}

// A node that starts without any witness finds out when it meets one.
func TestRollbackFoundLate(t *testing.T) {
	long(t)
	t.Parallel()
	c := numbered(t, 3, nil)
	revert := c.snapshot(t, 2)
	produceMore(t, c, "numbers", 100, 200)
	c.Stop(2)
	revert()
	c.Etcd.Cut()
	c.Network.Cut(2, 1)
	c.Network.Cut(2, 3)
	c.Restart(2)
	c.Stop(1)
	c.Network.Heal(2, 3)
	testwait.True(t, "node 2 to notice", func() bool {
		_, says := c.probe(t, 2, "/readyz")
		return strings.Contains(says, "rolled back")
	})
	c.Etcd.Mend(t)
	c.Network.Heal(2, 1)
	c.Restart(1)
	c.inSync(t, "numbers", 3)
	checkNumbers(t, consume(t, c, "numbers", 200), 200)
}

// With a majority reverted at once nobody can prove to have everything, so an operator decides.
func TestMajorityRolledBack(t *testing.T) {
	t.Parallel()
	c := numbered(t, 3, nil)
	m := c.metadata(t)
	reverts := []func(){c.snapshot(t, 2), c.snapshot(t, 3)}
	produceMore(t, c, "numbers", 100, 200)
	for i, revert := range reverts {
		c.Stop(int32(i + 2))
		revert()
	}
	c.launch(2)
	c.launch(3)
	c.awaitFinding(t, 1, "partitions-without-majority", "raftsman cluster accept-rollback")
	for _, force := range []bool{false, true} {
		id, want := "asked", cluster.OpRefused
		if force {
			id, want = "forced", cluster.OpDone
		}
		if err := m.store.CreateOp(t.Context(), id, cluster.Op{Kind: cluster.OpAcceptRollback, Force: force}); err != nil {
			t.Fatal(err)
		}
		if op := m.await("the operation's end", func(v *cluster.View) bool { return v.Ops[id].State.Final() }).Ops[id]; op.State != want {
			t.Fatalf("%+v", op)
		}
	}
	c.inSync(t, "numbers", 3)
	checkNumbers(t, consume(t, c, "numbers", 200), 200) // node 1 had them
}

// A rolled-back replica and a destroyed one leave a partition to `partition recover`.
func TestRolledBackBesideDestroyed(t *testing.T) {
	long(t)
	t.Parallel()
	c := numbered(t, 3, nil)
	revert := c.snapshot(t, 2)
	produceMore(t, c, "numbers", 100, 200)
	c.Stop(3)
	c.Stop(2)
	revert()
	c.launch(2)
	c.awaitFinding(t, 1, "partitions-without-majority", "raftsman partition recover")
	testwait.True(t, "the recovery to be accepted", func() bool { return c.recover(t, 1, "numbers", 3) == "" })
	checkNumbers(t, consume(t, c, "numbers", 200), 200)
}

// A single replica has nobody to recover from. It goes on, in a term above all earlier ones.
func TestOnlyReplicaRolledBack(t *testing.T) {
	t.Parallel()
	c := numbered(t, 1, nil)
	revert := c.snapshot(t, 1)
	produceMore(t, c, "numbers", 100, 200)
	before := c.survivor(t, 1, "numbers").Term
	c.Stop(1)
	revert()
	c.Restart(1)
	produceMore(t, c, "numbers", 100, 110)
	checkNumbers(t, consume(t, c, "numbers", 110), 110)
	if term := c.survivor(t, 1, "numbers").Term; term <= before {
		t.Errorf("term %d, after %d", term, before)
	}
}
