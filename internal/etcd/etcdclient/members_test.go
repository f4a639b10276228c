package etcdclient

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/election"
)

func following(t *testing.T, disk vfs.FS, target Target) *Client {
	t.Helper()
	expect.NoError(t, disk.MkdirAll("/data"))
	c, err := Open(t.Context(), Options{
		Target: target, SessionTTL: election.DefaultTTL, FS: disk, DataDir: "/data", Board: new(jobs.Board),
		Registerer: prometheus.NewRegistry(), Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	expect.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { c.FollowEndpoints(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait(); c.Close() })
	return c
}

func removeMember(t *testing.T, gone, via *testetcd.Server) {
	t.Helper()
	gone.Stop()
	admin := via.Client(t)
	testwait.For(t, "the removal", func() error {
		list, err := admin.MemberList(t.Context())
		for i := 0; err == nil && i < len(list.Members); i++ {
			if slices.Contains(list.Members[i].ClientURLs, gone.Endpoint()) {
				_, err = admin.MemberRemove(t.Context(), list.Members[i].ID)
			}
		}
		return err
	})
}

func TestFollowsMembersAcrossARestart(t *testing.T) {
	servers, disk := testetcd.StartCluster(t, 3), vfs.NewMem()
	target := Target{Endpoints: []string{servers[0].Endpoint()}, FollowMembers: true}
	c := following(t, disk, target)
	testwait.True(t, "all members", func() bool { return len(c.Endpoints()) == 3 })
	removeMember(t, servers[0], servers[1])
	testwait.True(t, "the remaining members", func() bool { return len(c.Endpoints()) == 2 })

	restarted := following(t, disk, target)
	testwait.For(t, "a write", func() error { return put(t, restarted, "key") })
	testwait.True(t, "the remaining members again", func() bool { return len(restarted.Endpoints()) == 2 })

	target.Endpoints = []string{"http://127.0.0.1:1"} // as for another etcd
	expect.That(following(t, disk, target).Endpoints()).Is(t, target.Endpoints)
}

func TestReportsRemovedEndpoints(t *testing.T) {
	servers := testetcd.StartCluster(t, 3)
	gone := servers[0].Endpoint()
	all, two := following(t, vfs.NewMem(), targetOf(servers)), following(t, vfs.NewMem(), targetOf(servers[:2]))
	translated := following(t, vfs.NewMem(), Target{Endpoints: []string{servers[0].Inner(), servers[1].Endpoint()}})
	follower := following(t, vfs.NewMem(), Target{Endpoints: []string{servers[0].Inner()}, FollowMembers: true})
	testwait.True(t, "the first comparisons", func() bool {
		return all.removed.Load() != nil && two.removed.Load() != nil && len(follower.Endpoints()) == 4
	})
	removeMember(t, servers[0], servers[1])
	for c, want := range map[*Client]*jobs.Kind{all: jobs.EtcdEndpoints, two: jobs.EtcdLastEndpoint} {
		testwait.True(t, want.What, func() bool {
			p := c.opts.Board.Problems()
			return len(p) == 1 && p[0].Is(want) && strings.Contains(p[0].Cause, "none at "+gone)
		})
		expect.That(len(c.Faults())).Is(t, 0)
	}
	testwait.True(t, "a comparison", func() bool { return translated.removed.Load() != nil && len(translated.Faults()) == 1 })
	expect.That(len(translated.opts.Board.Problems())).Is(t, 0)
	testwait.True(t, "the removed member to go", func() bool { return !slices.Contains(follower.Endpoints(), gone) })
	expect.That(follower.Endpoints()[0]).Is(t, servers[0].Inner())
}
