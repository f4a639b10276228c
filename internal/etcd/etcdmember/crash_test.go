package etcdmember

import (
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestKilledWhileJoining: a node that ends between the first file of its member and the
// first word of etcd's leader becomes a member all the same after its restart, and is in
// nobody's way.
func TestKilledWhileJoining(t *testing.T) {
	t.Parallel()
	a := first(t)
	o := newOne(t, t.TempDir())
	o.knows(t, a)
	cli, err := o.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	testwait.True(t, "the node to be added", func() bool { _, err := o.upkeep(t.Context(), cli); return err == nil && o.running() })
	o.etcd.Server.HardStop()
	o.close(t)
	o.open(t)
	if !o.dir.hasEtcd() {
		t.Fatal("there is nothing of a member")
	}
	if err := o.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	o.run(t)
	testwait.True(t, "the node to be a member", func() bool { v, all := a.members(t); return v == 2 && all == 2 })
}
