package testcluster

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// The times of failovers under lasting faults are checked in test/simulation.

func sizeOfDir(t *testing.T, dir string) (bytes int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if info, err := d.Info(); err == nil { // else it was removed meanwhile
			bytes += info.Size()
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}

// A partition that no replica can apply entries to is reported, does not fill the log that it
// shares with others, and can be deleted.
func TestBrokenPartitionIsIsolated(t *testing.T) {
	t.Parallel()
	const walLimit = 16 << 20
	c := Start(t, 3, func(cfg *node.Config) { cfg.WAL.SizeLimit, cfg.DrainTimeout = walLimit, -1 })
	bad := c.rawProducer(t, "bad", nil)
	bad.want("before", sequenced(-1, -1, "a"), nil, 0)
	leader := c.inSync(t, "bad", 3)
	a, b := leader%3+1, (leader+1)%3+1
	for _, id := range []int32{a, b, leader} {
		c.Stop(id)
	}
	c.appendUnknownEntry(t, leader)
	c.Restart(leader)
	c.Restart(a)
	c.awaitFinding(t, a, "replicas-stopped", "bad/0")
	c.Restart(b)
	etcd := c.Etcd.Client(t)
	testwait.True(t, "the status that keeps new partitions out of the shard", func() bool {
		status, err := etcd.Get(t.Context(), fmt.Sprint("/raftsman/test/status/", leader))
		return err == nil && len(status.Kvs) == 1 && strings.Contains(string(status.Kvs[0].Value), `"stopped":true`)
	})
	c.spread(t, "good", 3)
	bad.client = c.Client()
	large := strings.Repeat("x", 900<<10)
	for range 40 {
		if _, err := bad.sendOnce(-1, sequenced(-1, -1, large)); err == nil {
			t.Fatal("the broken partition takes records")
		}
	}
	c.awaitFinding(t, b, "replicas-stopped", "bad/0")
	for id := range int32(3) {
		if size := sizeOfDir(t, filepath.Join(c.dataDir(id+1), "wal")); size > walLimit {
			t.Errorf("the log of node %d has %d bytes", id+1, size)
		}
	}
	c.write(t, "good", 0, 30, 3)
	if _, err := c.admin(t).DeleteTopic(t.Context(), "bad"); err != nil {
		t.Fatal(err)
	}
	c.awaitHealthy(t, 1)
}

// appendUnknownEntry adds an entry that no program knows to the only replica of a stopped node.
func (c *Cluster) appendUnknownEntry(t *testing.T, id int32) {
	t.Helper()
	who, _, err := identity.Load(vfs.OS, c.dataDir(id))
	if err != nil {
		t.Fatal(err)
	}
	replica, err := strconv.ParseUint(filepath.Base(c.replicaDirs(id)[0]), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	log, err := wal.Open(wal.Options{FS: vfs.OS, Dir: filepath.Join(c.dataDir(id), "wal"), FileSize: walFileSize, Identity: who})
	if err != nil {
		t.Fatal(err)
	}
	var last raft.Log
	g := log.Group(replica)
	index, err := g.LastIndex()
	if err = errors.Join(err, g.GetLog(index, &last)); err == nil {
		err = g.StoreLog(&raft.Log{Index: index + 1, Term: last.Term, Type: raft.LogCommand, Extensions: append([]byte{1, 200}, make([]byte, 8)...)})
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
}

func (c *Cluster) awaitHealthy(t *testing.T, id int32) {
	t.Helper()
	testwait.For(t, "a healthy cluster", func() error { return wantText(c.read(t, id, "/health.json"), `"state": "healthy"`) })
}

func wantText(got, want string) error {
	if !strings.Contains(got, want) {
		return fmt.Errorf("%q is not in %s", want, got)
	}
	return nil
}

func TestRestoreOffsetsAreBounded(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	p := c.rawProducer(t, "t", nil)
	resp, err := http.Post("http://"+c.Member(1).Node.HTTPAddr()+"/partition/refill/begin", "application/json",
		strings.NewReader(`{"topic":"t","partition":0,"token":1,"offset":9223372036854775807}`))
	if err != nil {
		t.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode/100 != 4 {
		t.Errorf("status %d", resp.StatusCode)
	}
	p.want("after the refusal", sequenced(-1, -1, "a", "b"), nil, 0)
}

func TestHealthWhileTooFewAreInSync(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	c.rawProducer(t, "t", map[string]*string{"min.insync.replicas": text("3")})
	leader := c.inSync(t, "t", 3)
	c.Stop(leader%3 + 1)
	c.awaitFinding(t, leader, "partitions-too-few-in-sync", "t/0")
}

// With one of three nodes drained, and then stopped, new topics work on the other two.
func TestTopicsWhileANodeIsAway(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	m, adm := c.metadata(t), c.admin(t)
	if err := m.store.CreateOp(t.Context(), "drain", cluster.Op{Kind: cluster.OpDrain, Node: 3}); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the drain", func() bool { return m.store.View().Ops["drain"].State == cluster.OpDone })
	c.create(t, adm, "drained", 2)
	c.write(t, "drained", 0, 4, 2)
	c.Stop(3)
	testwait.True(t, "the registration to go", func() bool { return len(m.store.View().Nodes) == 2 })
	c.create(t, adm, "down", 2)
	c.write(t, "down", 0, 4, 2)
	c.Restart(3)
	c.inSync(t, "drained", 3)
	c.inSync(t, "down", 3)
}

func TestReplicationFactorChanges(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	adm := c.admin(t)
	if _, err := adm.CreateTopic(t.Context(), 1, 2, nil, "numbers"); err != nil {
		t.Fatal(err)
	}
	c.write(t, "numbers", 0, 10, 1)
	c.awaitFinding(t, 1, "topics-not-redundant", "topic set numbers --replication-factor 3")
	for _, bad := range []string{"4", "0", "three"} {
		if err := set(t.Context(), adm, "numbers", "replication.factor", bad); !errors.Is(err, kerr.InvalidReplicationFactor) {
			t.Errorf("factor %s: %v", bad, err)
		}
	}
	for _, factor := range []int{3, 1} {
		if err := set(t.Context(), adm, "numbers", "replication.factor", strconv.Itoa(factor)); err != nil {
			t.Fatal(err)
		}
		testwait.True(t, "the new replicas", func() bool {
			p := detail(t, adm, "numbers")
			return len(p.Replicas) == factor && len(p.ISR) == factor
		})
	}
	checkNumbers(t, consume(t, c, "numbers", 10), 10)

	setAll(t, adm, "raise.two.replicas.enable", "true")
	n := 0
	testwait.True(t, "three replicas in place of two", func() bool {
		n++
		made, err := adm.CreateTopic(t.Context(), 1, 2, nil, fmt.Sprint("raised", n))
		return err == nil && made.ReplicationFactor == 3
	})
}

// What would not fit is refused at once. If it is in etcd all the same it is not placed, and can be deleted.
func TestTooManyReplicas(t *testing.T) {
	// Not parallel: beside other clusters in this process, a report on 100,000 partitions gets too few turns.
	c := Start(t, 1, func(cfg *node.Config) { cfg.MaxReplicas = 20 })
	adm := c.admin(t)
	made, err := adm.CreateTopic(t.Context(), 100_000, 1, nil, "huge")
	if !errors.Is(err, kerr.InvalidPartitions) || !strings.Contains(made.ErrMessage, "--max-replicas") {
		t.Errorf("%v: %s", err, made.ErrMessage)
	}
	c.create(t, adm, "small", 10)
	grown, err := adm.UpdatePartitions(t.Context(), 21, "small")
	if err != nil || !errors.Is(grown["small"].Err, kerr.InvalidPartitions) {
		t.Errorf("%v, %v", grown, err)
	}
	huge := `{"topic_id":"7ada9717-d2c2-4af7-8c83-011338f789a0","partitions":100000,"replication_factor":1}`
	if _, err := c.Etcd.Client(t).Put(t.Context(), "/raftsman/test/topics/huge", huge); err != nil {
		t.Fatal(err)
	}
	c.awaitFinding(t, 1, "partitions-unplaced", "raftsman topic delete huge")
	c.write(t, "small", 0, 10, 10)
	if _, err := adm.DeleteTopic(t.Context(), "huge"); err != nil {
		t.Fatal(err)
	}
	c.awaitHealthy(t, 1)
}
