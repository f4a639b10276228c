package etcdmember

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestAddressOfAnother: a node that was given the address of another one leaves that one's
// member alone.
func TestAddressOfAnother(t *testing.T) {
	t.Parallel()
	a := first(t)
	other, o := newOne(t, t.TempDir()), newOne(t, t.TempDir())
	other.knows(t, a)
	o.knows(t, a)
	cli, err := a.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	testwait.True(t, "a member with a name", func() bool {
		if !other.running() {
			_, _ = other.upkeep(t.Context(), cli)
		}
		list, err := cli.MemberList(t.Context())
		if err != nil || len(list.Members) != 2 || list.Members[0].Name == "" || list.Members[1].Name == "" {
			return false
		}
		r, _ := other.Record()
		_, err = cli.MemberUpdate(t.Context(), find(list.Members, r.Member, "").ID, []string{o.peerURLText()})
		return err == nil
	})
	if _, err := o.upkeep(t.Context(), cli); err == nil || !strings.Contains(err.Error(), "another node's member") {
		t.Errorf("it said %v", err)
	}
	if _, all := a.members(t); all != 2 {
		t.Errorf("etcd has %d members", all)
	}
}

// TestFormerMemberThatLives: a node that was given the id of one that still runs, on another
// machine and with an empty directory, does not end that one's member.
func TestFormerMemberThatLives(t *testing.T) {
	t.Parallel()
	a, o := first(t), newOne(t, t.TempDir())
	r, _ := a.Record()
	o.knows(t, a)
	cli, err := o.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	if _, err := cli.Put(t.Context(), o.key("members/7"), r.Member); err != nil {
		t.Fatal(err)
	}
	o.id.Store(7)
	for range 20 { // on a busy machine the member may not answer in time, and etcd refuses to lose its last one
		if _, err = o.upkeep(t.Context(), cli); err != nil && strings.Contains(err.Error(), "is alive at") {
			return
		}
	}
	t.Errorf("it said %v", err)
}

// TestOnlyMemberAtAnotherAddress: it finds its own etcd there, though nobody else can say
// where that is.
func TestOnlyMemberAtAnotherAddress(t *testing.T) {
	t.Parallel()
	o := first(t)
	o.close(t)
	o.open(t)
	o.Listen("127.0.0.2", "")
	if err := o.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r, _ := o.Record(); !slices.Equal(r.Endpoints, []string{o.clientURLText()}) {
		t.Fatalf("it looks for etcd at %v", r.Endpoints)
	}
	o.run(t)
	testwait.True(t, "etcd to know the new address", func() bool {
		cli, err := o.client()
		if err != nil {
			t.Fatal(err)
		}
		defer cli.Close()
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
		defer cancel()
		list, err := cli.MemberList(ctx)
		return err == nil && slices.Equal(list.Members[0].PeerURLs, []string{o.peerURLText()})
	})
}

// TestAnotherEtcd: one that was made at the address of a member which is gone does not take
// over the nodes of the cluster.
func TestAnotherEtcd(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	a, gone, client := nodes[0], nodes[2], newOne(t, t.TempDir())
	gone.close(t)
	other := newOne(t, t.TempDir())
	other.cfg.ClientPort, other.cfg.PeerPort = gone.cfg.ClientPort, gone.cfg.PeerPort
	other.close(t)
	other.open(t)
	if err := other.Make(t.Context()); err != nil {
		t.Fatal(err)
	}

	known := []string{a.clientURLText(), nodes[1].clientURLText(), other.clientURLText()}
	if err := client.Joined("c1", true, known); err != nil {
		t.Fatal(err)
	}
	client.from.Store(uint64(a.etcd.Server.Cluster().ID()))
	cli, err := other.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	if _, err := client.upkeep(t.Context(), cli); err == nil || !strings.Contains(err.Error(), "another etcd answers") {
		t.Errorf("it said %v", err)
	}
	if now, _ := client.Record(); !slices.Equal(now.Endpoints, known) {
		t.Errorf("the endpoints were %v and are %v", known, now.Endpoints)
	}

	cli.SetEndpoints(known...)
	testwait.True(t, "the node to go on with its own etcd", func() bool {
		_, err := client.upkeep(t.Context(), cli)
		now, _ := client.Record()
		return err == nil && len(now.Endpoints) == 2 && !slices.Contains(now.Endpoints, other.clientURLText()) && len(cli.Endpoints()) == 2
	})
	if _, all := other.members(t); all != 1 {
		t.Errorf("the other etcd has %d members", all)
	}
}

// TestMemberMovesToAName restarts a member that etcd knows by its address.
func TestMemberMovesToAName(t *testing.T) {
	t.Parallel()
	o := first(t)
	o.close(t)
	o.open(t)
	o.Listen("127.0.0.1", "localhost")
	if err := o.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	o.run(t)
	cli, err := o.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	testwait.True(t, "the name in both URLs", func() bool {
		list, err := cli.MemberList(t.Context())
		return err == nil && strings.Contains(list.Members[0].PeerURLs[0], "//localhost:") && strings.Contains(list.Members[0].ClientURLs[0], "//localhost:")
	})
	if r, _ := o.Record(); r.HostName != "localhost" || !strings.Contains(r.Endpoints[0], "//127.0.0.1:") {
		t.Errorf("the record is %+v", r)
	}
}

func TestNeighbourWithTheSamePortsIsHarmless(t *testing.T) {
	t.Parallel()
	a := first(t)
	for _, samePeerPort := range []bool{false, true} {
		o := newOne(t, t.TempDir())
		o.close(t)
		if o.cfg.ClientPort, o.cfg.Board = a.cfg.ClientPort, new(jobs.Board); samePeerPort {
			o.cfg.PeerPort = a.cfg.PeerPort
		}
		o.open(t)
		o.join(t, a)
		testwait.True(t, "a harmless problem", func() bool {
			found := o.cfg.Board.Problems()
			return len(found) == 1 && found[0].Is(jobs.EtcdAddress)
		})
	}
}
