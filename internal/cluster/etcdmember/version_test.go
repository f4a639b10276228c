package etcdmember

import (
	"testing"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/etcdserver"
	serverversion "go.etcd.io/etcd/server/v3/etcdserver/version"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func (o *one) awaitStorage(t *testing.T, want semver.Version) {
	t.Helper()
	testwait.True(t, "storage version "+want.String(), func() bool {
		stored := o.server().Server.StorageVersion()
		return stored != nil && stored.Equal(want)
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
