package etcdmember

import (
	"context"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestTrusted(t *testing.T) {
	at := func(member, process, seeds string, leader bool) Whereabouts {
		return Whereabouts{member, process, seeds, "http://host:2379", "http://host:2380", leader}
	}
	own := at("a", "mine", "list", false)
	f := func(own *Whereabouts, want string, seeds ...Whereabouts) {
		t.Helper()
		got := ""
		for _, w := range trusted(own, seeds) {
			got += w.Member
		}
		expect.That(got).Is(t, want)
	}
	b := at("b", "2", "list", false)
	f(&own, "ab", own, b)
	f(&own, "a", own, at("b", "2", "another list", false))
	f(&own, "", b)                                          // this node is no seed
	f(&own, "", own, b, at("a", "original", "list", false)) // it is a copy
	f(&own, "", own, b, at("b", "original", "list", false)) // another is
	f(nil, "c", b, at("c", "3", "another list", true))      // only one with a leader can testify
	f(nil, "", Whereabouts{PeerURL: "no", HasLeader: true})
}

// move restarts stopped nodes at other addresses, as each other's seeds.
func move(t *testing.T, nodes []*one, place func(i int, o *one) (host string)) {
	running := make([]atomic.Pointer[Membership], len(nodes))
	for i, o := range nodes {
		o.cfg.AskSeeds = func(context.Context) (all []Whereabouts) {
			for i := range running {
				if m := running[i].Load(); m != nil {
					if w := m.Whereabouts(); w != nil {
						all = append(all, *w)
					}
				}
			}
			return all
		}
		host := place(i, o)
		o.open(t)
		o.Listen(host, "")
		expect.NoError(t, o.Restart(t.Context()))
		running[i].Store(o.Membership)
		o.run(t)
	}
}

func awaitAnnounced(t *testing.T, nodes []*one) {
	t.Helper()
	for _, o := range nodes {
		testwait.True(t, "all to know "+o.peerURLText(), func() bool {
			for _, other := range nodes {
				known, e := false, other.server()
				if e == nil {
					return false
				}
				for _, member := range e.Server.Cluster().Members() {
					if r, _ := o.Record(); member.Name == r.Member {
						known = member.PeerURLs[0] == o.peerURLText()
					}
				}
				if !known {
					return false
				}
			}
			return true
		})
	}
}

func stoppedThree(t *testing.T) []*one {
	nodes := three(t)
	for _, o := range nodes {
		testwait.True(t, "all endpoints", func() bool { r, _ := o.Record(); return len(r.Endpoints) == 3 })
	}
	for _, o := range nodes {
		o.close(t)
	}
	return nodes
}

func TestAllMembersMove(t *testing.T) {
	t.Parallel()
	nodes := stoppedThree(t)
	move(t, nodes, func(int, *one) string { return "127.0.0.2" })
	awaitAnnounced(t, nodes)
}

func TestMembersTakeEachOthersAddresses(t *testing.T) {
	t.Parallel()
	nodes := stoppedThree(t)
	before := []Config{nodes[1].cfg, nodes[2].cfg, nodes[0].cfg}
	move(t, nodes, func(i int, o *one) string {
		o.cfg.ClientPort, o.cfg.PeerPort = before[i].ClientPort, before[i].PeerPort
		return "127.0.0.1"
	})
	awaitAnnounced(t, nodes)
}

func TestCopyFindsItsMovedOriginalThroughTheSeeds(t *testing.T) {
	t.Parallel()
	nodes, dir := stoppedThree(t), t.TempDir()
	expect.NoError(t, os.CopyFS(dir, os.DirFS(nodes[0].cfg.DataDir)))
	move(t, nodes, func(int, *one) string { return "127.0.0.2" })
	awaitAnnounced(t, nodes)

	clone := newOne(t, dir)
	clone.Membership.cfg.AskSeeds = nodes[0].cfg.AskSeeds
	expect.NoError(t, clone.Restart(t.Context()))
	if err := clone.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "is a copy") {
		t.Errorf("got %v", err)
	}
	if r, _ := clone.Record(); strings.Contains(strings.Join(r.Endpoints, ","), "127.0.0.2") {
		t.Errorf("the copy uses %v", r.Endpoints)
	}
}

func TestOnlyOneCopyOfAMemberMayJoinAtATime(t *testing.T) {
	t.Parallel()
	o := first(t)
	claim := func(url string) error {
		return o.claim(t.Context(), []string{o.clientURLText()}, &Whereabouts{Member: "a", PeerURL: url})
	}
	for range 2 {
		testwait.For(t, "a claim", func() error { return claim("http://one:2380") })
	}
	if err := claim("http://two:2380"); err == nil || !strings.Contains(err.Error(), "from http://one:2380") {
		t.Errorf("got %v", err)
	}
}
