package testcluster

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// awaitLoss waits until a node has ended because of a lost file.
func (c *Cluster) awaitLoss(id int32, file string) {
	c.t.Helper()
	m := c.Member(id)
	testwait.True(c.t, "the node to end", func() bool { return len(m.done) > 0 })
	m.cancel()
	m.cancel = nil
	if err := <-m.done; !errors.Is(err, vfs.ErrLost) || !strings.Contains(err.Error(), file) {
		c.t.Fatalf("node %d ended with %v, want the loss of %s", id, err, file)
	}
}

func TestNodeEndsWithoutItsFiles(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"wal", "manifests", "identity.json", "partitions"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk := vfs.NewMem()
			c := Start(t, 1, func(cfg *node.Config) { cfg.FS = disk })
			mustSucceed(t, disk.RemoveAll(filepath.Join(c.dataDir(1), name)))
			c.awaitLoss(1, name)
		})
	}
}

func TestLostFilesAreNeverApproved(t *testing.T) {
	t.Parallel()
	c, client := verifiable(t, 40)
	mayStop := func() bool { status, _ := c.probe(t, 1, "/nodes/2/may-stop"); return status == http.StatusOK }
	lose := func(name string, approves func() bool) {
		t.Helper()
		testwait.True(t, "node 2 to be dispensable", mayStop)
		want := fileBytes(t, name)
		restored := func() bool { got, _ := os.ReadFile(name); return string(got) == want }
		mustSucceed(t, os.Remove(name))
		if approves() && !restored() {
			t.Errorf("approved without %s", name)
		}
		testwait.True(t, "the repair", restored)
	}
	files := c.logFiles(3)
	c.Stop(3) // afterwards the older segments are closed
	c.Restart(3)
	lose(files[0], mayStop)
	verifies := func() bool {
		v := c.mustVerify(1, integrity.VerifyOptions{})
		return len(v.differences)+len(v.incomplete) == 0
	}
	lose(files[0], verifies)
	c.mustBeClean(1) // which leaves the files open
	lose(files[1], verifies)
	lose(files[len(files)-1], verifies)
	fill(t, client, "v", 40, 1)

	testwait.True(t, "node 2 to be dispensable", mayStop)
	mustSucceed(t, os.RemoveAll(filepath.Join(c.dataDir(3), "wal")))
	if mayStop() {
		t.Error("approved without the write-ahead log")
	}
	c.awaitLoss(3, "wal")
}

func TestRestartRepairsALostSegmentDirectory(t *testing.T) {
	t.Parallel()
	c, _ := verifiable(t, 40)
	dir := filepath.Dir(c.logFiles(3)[0])
	mustSucceed(t, os.RemoveAll(dir))
	c.awaitLoss(3, dir)
	c.Restart(3)
	testwait.True(t, "the repair", func() bool {
		v, err := c.verify(1, integrity.VerifyOptions{})
		return err == nil && len(v.differences)+len(v.incomplete) == 0
	})
}

func TestNodeEndsWithoutItsRaftLog(t *testing.T) {
	t.Parallel()
	for store, lose := range map[string]func(string) error{
		"wal":    func(name string) error { return os.Truncate(name, 0) },
		"boltdb": os.Remove,
	} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			o := startOperated(t, 1, func(cfg *node.Config) { cfg.RaftStore = store })
			o.run(1, "topic create t --replication-factor 1", 0)
			files, err := filepath.Glob(filepath.Join(o.dataDir(1), store, "[0-9]*"))
			mustSucceed(t, err)
			mustSucceed(t, lose(files[0]))
			o.awaitLoss(1, files[0])
		})
	}
}

// Each attempt to open the shard meets more losses, among segments that the others have and that they have removed.
func TestShardOpensAfterManyLosses(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) { cfg.ShardsPerNode, cfg.SegmentBytes = 1, 16<<10 })
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	adm := kadm.NewClient(client)
	_, err := adm.CreateTopic(t.Context(), 12, 3, nil, "v")
	mustSucceed(t, err)
	trims := kadm.Offsets{}
	write := func() {
		for i := range int32(48) {
			mustSucceed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "v", Partition: i % 12, Value: make([]byte, 10<<10)}).FirstErr())
			trims.AddOffset("v", i%6, 7, -1)
		}
	}
	segments := func(id int32, name string) []string {
		found, _ := filepath.Glob(filepath.Join(c.dataDir(id), "partitions/*/*/log", name))
		return found
	}
	write()
	c.Stop(3)
	for _, name := range segments(3, "*.log") {
		mustSucceed(t, os.Remove(name))
	}
	write()
	_, err = adm.DeleteRecords(t.Context(), trims)
	mustSucceed(t, err)
	testwait.True(t, "the removal of the trimmed segments", func() bool { return len(segments(1, "*03.log"))+len(segments(2, "*03.log")) == 12 })
	c.Restart(3)
	testwait.True(t, "the repair", func() bool {
		v, err := c.verify(1, integrity.VerifyOptions{})
		return err == nil && len(v.differences)+len(v.incomplete) == 0
	})
}
