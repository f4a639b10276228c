package servecmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/identity"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestSharedDirRefusesSettingsOfOneNode(t *testing.T) {
	clitest.ClearEnv(t)
	for _, flag := range []string{"--node-id=1", "--node-ordinal=0", "--wal-dir=/wal", "--seeds=127.0.0.1:1"} {
		_, _, err := settingsFor(t, "", "--data-dir-shared", "--data-dir", t.TempDir(), flag)
		if !strings.Contains(fmt.Sprint(err), "--data-dir-shared") {
			t.Errorf("%s: %v", flag, err)
		}
	}
}

func TestSharedDirStartsNoEmptyNodesInAUsedCluster(t *testing.T) {
	clitest.ClearEnv(t)
	etcd := testetcd.Start(t)
	dir := t.TempDir()
	flags, _, err := settingsFor(t, "", "--data-dir-shared", "--data-dir", dir, "--etcd-endpoints", etcd.Endpoint())
	expect.NoError(t, err, flags.checkSharedDir(t.Context()))

	_, err = etcd.Client(t).Put(t.Context(), "/raftsman/default/assignments/orders/0", "{}")
	expect.NoError(t, err)
	_, err = flags.claimSubdirectory(t.Context())
	if !strings.Contains(fmt.Sprint(err), "holds none of its nodes") {
		t.Fatalf("an empty directory: %v", err)
	}
	if err := flags.check(t.Context()); !strings.Contains(fmt.Sprint(err), "holds none of its nodes") {
		t.Errorf("config check: %v", err)
	}

	etcd.Stop() // a restart does not need it
	node := filepath.Join(dir, "node-7")
	expect.NoError(t, os.Mkdir(node, 0o700), identity.Save(vfs.OS, node, identity.Identity{ClusterID: "c", NodeID: 7, Incarnation: "i"}))
	claim, err := flags.claimSubdirectory(t.Context())
	expect.NoError(t, err)
	expect.That(claim.Path, claim.Close()).Is(t, node, nil)
}
