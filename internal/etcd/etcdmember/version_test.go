package etcdmember

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver"
	serverversion "go.etcd.io/etcd/server/v3/etcdserver/version"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func (o *one) awaitStorage(t *testing.T, want fmt.Stringer) {
	t.Helper()
	testwait.True(t, "storage version "+want.String(), func() bool {
		stored := o.server().Server.StorageVersion()
		return stored != nil && stored.String() == want.String()
	})
}

// versionSpy records a decision to change the cluster version, instead of carrying it out.
type versionSpy struct {
	serverversion.Server
	changed bool
}

func (s *versionSpy) UpdateClusterVersion(string) { s.changed = true }

// expectHeld fails if the member, as etcd's leader, would leave the held version.
func (o *one) expectHeld(t *testing.T) {
	t.Helper()
	server := o.server().Server
	<-server.ReadyNotify()
	spy := &versionSpy{Server: etcdserver.NewServerVersionAdapter(server)}
	if err := serverversion.NewMonitor(zap.NewNop(), spy).UpdateClusterVersionIfNeeded(); err != nil {
		t.Fatal(err)
	}
	if now := server.ClusterVersion(); spy.changed || !now.Equal(heldVersion) {
		t.Fatalf("the cluster version is %s, and about to change: %t", now, spy.changed)
	}
}

func TestVersionFollowsTheFeatureLevel(t *testing.T) {
	t.Parallel()
	const below = featurelevel.EtcdStorage - 1
	a := first(t)
	a.awaitStorage(t, version.V3_7)
	a.level.Store(below)
	a.awaitStorage(t, heldVersion)
	a.expectHeld(t)

	nodes := []*one{a}
	for range 2 {
		o := newOne(t, t.TempDir())
		o.level.Store(below)
		o.join(t, a)
		nodes = append(nodes, o)
	}
	testwait.True(t, "three members", func() bool { voters, _ := a.members(t); return voters == 3 })
	for _, o := range nodes {
		o.expectHeld(t)
	}
	for _, o := range nodes {
		o.level.Store(0) // as during a start
	}
	for _, o := range nodes {
		o.expectHeld(t)
	}

	for _, o := range nodes {
		o.level.Store(featurelevel.EtcdStorage)
	}
	for _, o := range nodes {
		o.awaitStorage(t, version.V3_7)
	}
}

func TestSoleMemberTakesTheNewVersionWithTheLevel(t *testing.T) {
	t.Parallel()
	a := first(t)
	a.level.Store(featurelevel.EtcdStorage - 1)
	testwait.True(t, "the downgrade", func() bool { return a.server().Server.DowngradeInfo().Enabled })
	a.awaitStorage(t, heldVersion)
	a.level.Store(featurelevel.EtcdStorage)
	a.awaitStorage(t, version.V3_7)
}

// heldThree makes a cluster of three members at the new version, whose level then holds the old one.
func heldThree(t *testing.T) []*one {
	t.Helper()
	nodes := three(t)
	for _, o := range nodes {
		o.awaitStorage(t, version.V3_7)
	}
	for _, o := range nodes {
		o.level.Store(featurelevel.EtcdStorage - 1)
	}
	for _, o := range nodes {
		o.awaitStorage(t, heldVersion)
		testwait.True(t, "the downgrade's end", func() bool { return !o.server().Server.DowngradeInfo().Enabled })
	}
	return nodes
}

func TestVersionIsHeldWhileTheClusterShrinks(t *testing.T) {
	t.Parallel()
	nodes := heldThree(t)
	var names []string
	for _, o := range nodes[1:] {
		r, _ := o.Record()
		names = append(names, r.Member)
		o.leave.Store(true)
	}
	client := newOne(t, t.TempDir()) // a node without a member removes members too
	client.level.Store(featurelevel.EtcdStorage - 1)
	client.leave.Store(true)
	for _, o := range append(nodes, client) {
		o.gone.Store(&names)
	}
	client.join(t, nodes[0])
	testwait.True(t, "a sole member", func() bool { return len(nodes[0].server().Server.Cluster().Members()) == 1 })
	nodes[0].expectHeld(t)
}

// TestVersionIsHeldFromTheStart opens data in which the downgrade is not enabled, as the previous release leaves it.
func TestVersionIsHeldFromTheStart(t *testing.T) {
	t.Parallel()
	f := func(members int, stored string, want bool) {
		t.Helper()
		dir := t.TempDir()
		if err := os.MkdirAll(datadir.ToSnapDir(dir), 0o700); err != nil {
			t.Fatal(err)
		}
		open := func() backend.Backend { return backend.NewDefaultBackend(zap.NewNop(), datadir.ToBackendFileName(dir)) }
		db := open()
		schema.NewMembershipBackend(zap.NewNop(), db).MustCreateBackendBuckets()
		tx := db.BatchTx()
		tx.LockOutsideApply()
		tx.UnsafePut(schema.Cluster, schema.ClusterClusterVersionKeyName, []byte(stored))
		for i := range members {
			tx.UnsafePut(schema.Members, fmt.Append(nil, i), []byte("{}"))
		}
		tx.Unlock()
		if err := errors.Join(db.Close(), HoldSoleVersion(dir)); err != nil {
			t.Fatal(err)
		}
		db = open()
		defer db.Close()
		info := schema.NewMembershipBackend(zap.NewNop(), db).DowngradeInfoFromBackend()
		if enabled := info != nil && info.Enabled; enabled != want {
			t.Errorf("the downgrade is %+v", info)
		}
	}
	f(1, "3.6.0", true)
	f(3, "3.6.0", false)
	f(1, "3.7.0", false)
}
