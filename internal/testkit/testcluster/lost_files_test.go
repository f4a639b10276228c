package testcluster

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
		v := c.mustVerify(1, node.VerifyOptions{})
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
		v, err := c.verify(1, node.VerifyOptions{})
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
