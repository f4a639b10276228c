package etcdmember

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// restart starts the member of a closed node again, if it still has one.
func (o *one) restart(t *testing.T) {
	t.Helper()
	o.open(t)
	if err := o.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	o.run(t)
}

func TestRolledBackMemberIsReplaced(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	a, c := nodes[0], nodes[2]
	before, _ := c.Record()
	c.close(t)
	kept := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(kept, os.DirFS(c.cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	c.restart(t)
	cli, err := a.clientOf([]string{a.clientURLText()})
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	testwait.True(t, "the restart to be witnessed", func() bool {
		got, err := cli.Get(t.Context(), c.startsKey(before.Member))
		return err == nil && len(got.Kvs) == 1
	})
	c.close(t)

	// A copy of a running member has the same count, and a shorter log than its leader knows.
	c.open(t)
	r, _ := c.Record()
	last, err := c.dir.lastIndex()
	if err != nil {
		t.Fatal(err)
	}
	if why := c.rolledBack(r, []testimony{{voters: 3, starts: r.Starts, match: last}}); why != "" {
		t.Errorf("the present directory is taken for a copy: %s", why)
	}
	if why := c.rolledBack(r, []testimony{{voters: 3, starts: r.Starts, match: last + 1}}); !strings.Contains(why, "acknowledged") {
		t.Errorf("with an entry missing: %q", why)
	}
	c.close(t)

	if err := errors.Join(os.RemoveAll(c.cfg.DataDir), os.Rename(kept, c.cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	c.restart(t)
	if r, _ := c.Record(); r.Member == before.Member {
		t.Fatal("the old copy runs as the member that it was")
	}
	if testing.Short() {
		return // etcd lets members change only some seconds after one has gone
	}
	testwait.True(t, "a new member in its place", func() bool {
		r, _ := c.Record()
		haveVote, all := a.members(t)
		return r.Member != "" && haveVote == 3 && all == 3
	})
}
