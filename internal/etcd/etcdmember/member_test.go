package etcdmember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// one is a node's membership in a test.
type one struct {
	*Membership
	cfg  Config
	stop func() error // ends Run, and returns what it said
	wait func() error // waits until it has ended by itself

	from  atomic.Uint64            // what Config.EtcdID says
	id    atomic.Int32             // what Config.Node says
	level atomic.Int32             // what Config.Level says
	leave atomic.Bool              // what Config.Retired says
	gone  atomic.Pointer[[]string] // of these
}

// newOne has ports of its own on loopback.
func newOne(t *testing.T, dir string) *one {
	t.Helper()
	ports, err := freeport.Find(2)
	if err != nil {
		t.Fatal(err)
	}
	o := &one{cfg: Config{FS: vfs.OS, DataDir: dir, Cluster: "default", Prefix: "/raftsman", ClientPort: ports[0], PeerPort: ports[1]}}
	o.cfg.EtcdID, o.cfg.Node = o.from.Load, o.id.Load
	o.level.Store(featurelevel.Known)
	o.cfg.Level = func() int { return int(o.level.Load()) }
	o.cfg.Retired = func() (bool, []string) {
		if names := o.gone.Load(); names != nil {
			return o.leave.Load(), *names
		}
		return o.leave.Load(), nil
	}
	o.open(t)
	t.Cleanup(func() { o.close(t) })
	return o
}

func (o *one) open(t *testing.T) {
	t.Helper()
	var err error
	if o.Membership, err = Open(o.cfg); err != nil {
		t.Fatal(err)
	}
	o.Listen("127.0.0.1", "")
}

// run keeps it up until close, or stop.
func (o *one) run(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var (
		wg  sync.WaitGroup
		err error
	)
	wg.Go(func() { err = o.Run(ctx) })
	o.wait = func() error { wg.Wait(); return err }
	o.stop = func() error { cancel(); return o.wait() }
}

func (o *one) close(t *testing.T) {
	t.Helper()
	if o.Membership == nil {
		return
	}
	if o.stop != nil {
		if err := o.stop(); err != nil {
			t.Error(err)
		}
	}
	if err := o.Close(); err != nil {
		t.Error(err)
	}
	o.Membership, o.stop = nil, nil
}

// first makes a cluster of one.
func first(t *testing.T) *one {
	t.Helper()
	o := newOne(t, t.TempDir())
	if err := o.Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := o.Membership.Open(); err != nil {
		t.Fatal(err)
	}
	o.run(t)
	return o
}

// knows tells a node of the cluster of another.
func (o *one) knows(t *testing.T, of *one) {
	t.Helper()
	r, _ := of.Record()
	if err := o.Joined("c1", true, r.Endpoints); err != nil {
		t.Fatal(err)
	}
}

// join joins the cluster of another.
func (o *one) join(t *testing.T, to *one) {
	t.Helper()
	o.knows(t, to)
	o.run(t)
}

// three makes a cluster of three members.
func three(t *testing.T) []*one {
	t.Helper()
	a := first(t)
	nodes := []*one{a}
	for range 2 {
		o := newOne(t, t.TempDir())
		o.join(t, a)
		nodes = append(nodes, o)
	}
	testwait.True(t, "three members", func() bool { v, _ := a.members(t); return v == 3 })
	return nodes
}

// voters asks a member's etcd how many members have a vote, and how many there are.
func (o *one) members(t *testing.T) (haveVote, all int) {
	t.Helper()
	cli, err := clientv3.New(clientv3.Config{Endpoints: []string{o.clientURLText()}, DialTimeout: time.Second, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	list, err := cli.MemberList(ctx)
	if err != nil {
		return 0, 0
	}
	return voters(list.Members), len(list.Members)
}

func (o *one) clientURLText() string {
	u := o.clientURL()
	return u.String()
}

// TestTheNextTwoExtendEtcd: the fourth is a client; a member is restarted from its
// data; one whose data is gone is replaced; one that was removed says so.
func TestTheNextTwoExtendEtcd(t *testing.T) {
	t.Parallel()
	a := first(t)
	nodes := []*one{a}
	for range 3 {
		o := newOne(t, t.TempDir())
		o.join(t, a)
		nodes = append(nodes, o)
	}
	three := func() bool { v, all := a.members(t); return v == 3 && all == 3 }
	testwait.True(t, "three members with a vote", three)
	testwait.True(t, "all to know them", func() bool {
		for _, o := range nodes {
			if r, _ := o.Record(); len(r.Endpoints) != 3 {
				return false
			}
		}
		return true
	})
	var members []*one
	clients := 0
	for _, o := range nodes {
		if r, _ := o.Record(); r.Member == "" {
			clients++
		} else {
			members = append(members, o)
		}
	}
	if clients != 1 {
		t.Fatalf("%d of four nodes are clients", clients)
	}

	// A restart goes on from what is there, whoever is there.
	last := members[2]
	before, _ := last.Record()
	last.close(t)
	last.open(t)
	if err := last.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	last.run(t)
	testwait.True(t, "the restarted one to answer", func() bool { v, _ := last.members(t); return v == 3 })
	if r, _ := last.Record(); r.Member != before.Member {
		t.Errorf("it was member %s and is %s", before.Member, r.Member)
	}

	// One is decommissioned: it leaves by itself, and the client takes its place.
	left := members[1]
	r, _ := left.Record()
	left.leave.Store(true)
	for _, o := range nodes {
		o.gone.Store(&[]string{r.Member})
	}
	testwait.True(t, "the client to take the place of the decommissioned one", func() bool {
		now, _ := left.Record()
		if now.Member != "" || left.dir.hasEtcd() {
			return false
		}
		v, all := members[0].members(t)
		list := 0
		for _, o := range nodes {
			if r, _ := o.Record(); r.Member != "" {
				list++
			}
		}
		return v == 3 && all == 3 && list == 3
	})

	// A disk was replaced: the former self is removed, and the node is added anew.
	dir := last.cfg.DataDir
	last.close(t)
	if err := os.RemoveAll(filepath.Join(dir, "etcd")); err != nil {
		t.Fatal(err)
	}
	last.open(t)
	if err := last.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	last.run(t)
	testwait.True(t, "the node to be a member again", func() bool {
		r, _ := last.Record()
		v, all := last.members(t)
		return v == 3 && all == 3 && r.Member != "" && r.Member != before.Member
	})
}

// TestEmptyDirectory: a node that comes back under its id with nothing in its data directory
// replaces the member that it had, at the same address or at another one.
func TestEmptyDirectory(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	a := nodes[0]
	for i, o := range nodes {
		o.id.Store(int32(i + 1))
	}
	for _, moved := range []bool{false, true} {
		gone := nodes[2]
		before, _ := gone.Record()
		testwait.True(t, "its name to be kept", func() bool {
			cli, err := a.client()
			if err != nil {
				t.Fatal(err)
			}
			defer cli.Close()
			resp, err := cli.Get(t.Context(), "/raftsman-etcd/default/members/3")
			return err == nil && len(resp.Kvs) == 1 && string(resp.Kvs[0].Value) == before.Member
		})
		gone.close(t)
		again := newOne(t, t.TempDir())
		if !moved {
			again.cfg.ClientPort, again.cfg.PeerPort = gone.cfg.ClientPort, gone.cfg.PeerPort
			again.close(t)
			again.open(t)
		}
		again.id.Store(3)
		again.join(t, a)
		testwait.True(t, "the node to be a member again", func() bool {
			r, _ := again.Record()
			v, all := a.members(t)
			return v == 3 && all == 3 && r.Member != "" && r.Member != before.Member
		})
		nodes[2] = again
	}
}

// restartAs starts a node again after its member's data was renamed.
func (o *one) restartAs(t *testing.T, from, to string) Record {
	t.Helper()
	o.close(t)
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
	o.open(t)
	if err := o.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	r, _ := o.Record()
	return r
}

// TestDataComesBack: a member whose data was not there at one start runs again once it is. Nobody
// could take the place of etcd's only one.
func TestDataComesBack(t *testing.T) {
	t.Parallel()
	o := first(t)
	before, _ := o.Record()
	here := o.dir.etcd()
	o.restartAs(t, here, here+".away")
	if r := o.restartAs(t, here+".away", here); r.Member != before.Member || !o.running() {
		t.Errorf("its member is %q, and was %q", r.Member, before.Member)
	}
}

// TestDataOfRemovedMember: a member that etcd has removed meanwhile does not run again.
func TestDataOfRemovedMember(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	o, here := nodes[2], nodes[2].dir.etcd()
	former := o.restartAs(t, here, here+".away").Former
	nodes[0].remove(t, former, nodes[0])
	if r := o.restartAs(t, here+".away", here); r.Member != "" || o.running() {
		t.Errorf("member %q runs, which was removed", r.Member)
	}
}

// TestRemovedWhileDown: a node that was decommissioned while it was down returns with its old disk.
func TestRemovedWhileDown(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	o := nodes[2]
	before, _ := o.Record()
	cli, err := o.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	o.id.Store(3)
	testwait.True(t, "etcd to record the node's member", func() bool { return o.remember(t.Context(), cli) == nil })
	o.close(t)
	nodes[0].remove(t, before.Member, nodes[0])
	o.open(t)
	if _, ok := o.ask(t.Context(), nodes[0].clientURLText(), "of-another-etcd"); ok {
		t.Error("etcd confirms the removal of a member that it never had")
	}
	testwait.True(t, "a start at which the others respond in time", func() bool {
		o.close(t)
		o.open(t)
		return o.Restart(t.Context()) == nil && !o.running()
	})
	o.run(t)
	testwait.True(t, "the node to get a new member", func() bool {
		r, _ := o.Record()
		v, _ := nodes[0].members(t)
		return v == 3 && r.Member != "" && r.Member != before.Member
	})
}

// remove removes a member as an operator does, with a request to the member of via. o stays a member.
func (o *one) remove(t *testing.T, name string, via *one) {
	t.Helper()
	connect := func(to *one) *clientv3.Client {
		cli, err := to.clientOf([]string{to.clientURLText()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cli.Close() })
		return cli
	}
	own, asked := connect(o), connect(via)
	testwait.True(t, "etcd to let go of a member", func() bool { // not before they all have been connected for 5 s
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
		defer cancel()
		list, err := own.MemberList(ctx)
		if err != nil {
			return false
		}
		member := find(list.Members, name, "")
		if member != nil {
			// The list decides: a member that serves its own removal may stop before it responds.
			_, _ = asked.MemberRemove(ctx, member.ID)
		}
		return member == nil
	})
}

// TestCopy: a copy of a data directory does not run the member of a node that is alive.
func TestCopy(t *testing.T) {
	t.Parallel()
	a := first(t)
	a.close(t)
	dir := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(dir, os.DirFS(a.cfg.DataDir)); err != nil {
		t.Fatal(err)
	}
	a.open(t)
	if err := a.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	testwait.True(t, "the original to answer", func() bool { v, _ := a.members(t); return v == 1 })
	second := newOne(t, dir)
	for _, what := range []string{"all", "all but etcd's data"} {
		if err := second.Restart(t.Context()); err == nil || !strings.Contains(err.Error(), "is a copy") || second.running() {
			t.Fatalf("a copy of %s: %v", what, err)
		}
		if err := os.RemoveAll(second.dir.etcd()); err != nil {
			t.Fatal(err)
		}
	}
	a.close(t) // then the copy takes its place
	if err := second.Restart(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestDiscarded: what was made and not opened leaves nothing, and what somebody has
// written to is not removed.
func TestDiscarded(t *testing.T) {
	t.Parallel()
	o := newOne(t, t.TempDir())
	if err := o.Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := o.Membership.Open(); err != nil {
		t.Fatal(err)
	}
	if err := o.Discard(); err != nil {
		t.Fatal(err)
	}
	if _, known := o.Record(); known {
		t.Error("there is a record left")
	}
	for _, name := range []string{"etcd", "membership.json"} {
		if _, err := os.Stat(filepath.Join(o.cfg.DataDir, name)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is left: %v", name, err)
		}
	}
	if err := o.Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	cli, err := o.client()
	if err != nil {
		t.Fatal(err)
	}
	defer cli.Close()
	if _, err := cli.Put(t.Context(), "somebody", "was here"); err != nil {
		t.Fatal(err)
	}
	if err := o.Discard(); err == nil || !strings.Contains(err.Error(), "written to") {
		t.Errorf("discarded all the same: %v", err)
	}
}

// TestCrashWhileMaking: a start removes what was never open.
func TestCrashWhileMaking(t *testing.T) {
	t.Parallel()
	o := newOne(t, t.TempDir())
	if err := o.Make(t.Context()); err != nil {
		t.Fatal(err)
	}
	o.close(t)
	o.open(t)
	if r, known := o.Record(); known || o.dir.hasEtcd() {
		t.Errorf("left: %+v", r)
	}
}

func TestRefused(t *testing.T) {
	t.Parallel()
	o := first(t)
	if _, err := Open(o.cfg); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("a second process: %v", err)
	}
	taken := newOne(t, t.TempDir())
	taken.cfg.ClientPort = o.cfg.ClientPort
	taken.close(t)
	taken.open(t)
	if err := taken.Make(t.Context()); err == nil || !strings.Contains(err.Error(), "--etcd-client-port") {
		t.Errorf("a port that is taken: %v", err)
	}
	o.close(t)
	other := o.cfg
	other.Cluster = "another"
	if _, err := Open(other); err == nil || !strings.Contains(err.Error(), `belongs to the cluster named "default"`) {
		t.Errorf("another name: %v", err)
	}
	for _, text := range []string{"", "{", "{}", `{"state":"open","cluster":"default"}`, `{"state":"king","cluster":"default","endpoints":["x"]}`} {
		if err := os.WriteFile(filepath.Join(o.cfg.DataDir, "membership.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(o.cfg); err == nil || !strings.Contains(err.Error(), "membership.json") {
			t.Errorf("record %q: %v", text, err)
		}
	}
	big := fmt.Sprintf(`{"state":"open","cluster":%q}`, strings.Repeat("x", maxRecord))
	if err := os.WriteFile(filepath.Join(o.cfg.DataDir, "membership.json"), []byte(big), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(o.cfg); err == nil || !strings.Contains(err.Error(), "too many") {
		t.Errorf("a record of %d bytes: %v", len(big), err)
	}
}

// TestRefusedRemoval: a decommissioned node's member that has to stay for now keeps no other
// one from being removed.
func TestRefusedRemoval(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	a := nodes[0]
	id := func(o *one) uint64 {
		o.mu.Lock()
		defer o.mu.Unlock()
		return uint64(o.etcd.Server.MemberID())
	}
	slices.SortFunc(nodes[1:], func(x, y *one) int { return cmp.Compare(id(x), id(y)) }) // as etcd lists them
	var names []string
	for _, o := range nodes[1:] {
		r, _ := o.Record()
		names = append(names, r.Member)
		o.leave.Store(true)
	}
	nodes[2].close(t) // etcd needs the other one until this one is removed
	a.gone.Store(&names)
	testwait.True(t, "both to be removed", func() bool { v, all := a.members(t); return v == 1 && all == 1 })
}

// TestEndedWhileTheMemberStops: a node that is ended before it has heard why its member has
// stopped, as one may be right after it was decommissioned, ends without an error.
func TestEndedWhileTheMemberStops(t *testing.T) {
	t.Parallel()
	o := first(t)
	if err := o.stop(); err != nil {
		t.Fatal(err)
	}
	o.etcd.Server.Stop()
	for range 50 { // Run sees either first
		o.run(t)
		if err := o.stop(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestRemovedMemberSaysSo: a member that an operator has removed does not go on in
// silence, whichever member was asked to remove it.
func TestRemovedMemberSaysSo(t *testing.T) {
	t.Parallel()
	for name, asked := range map[string]int{"by another": 0, "by itself": 2} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nodes := three(t)
			gone := nodes[2]
			r, _ := gone.Record()
			nodes[0].remove(t, r.Member, nodes[asked])
			if err := gone.wait(); err == nil || !strings.Contains(err.Error(), "was removed") {
				t.Errorf("it said %v", err)
			}
			gone.stop = nil
		})
	}
}

func TestStopWithoutQuorum(t *testing.T) {
	t.Parallel()
	a, b := first(t), newOne(t, t.TempDir())
	b.join(t, a)
	testwait.True(t, "two voters", func() bool {
		ready, _, voters := a.State()
		return ready && len(voters) == 2
	})
	b.close(t)
	a.close(t)
	a.open(t)
	if err := a.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	if ready, _, _ := a.State(); ready {
		t.Error("the member is ready without a quorum")
	}
	var stopped atomic.Bool
	go func() {
		a.Membership.stop()
		stopped.Store(true)
	}()
	testwait.True(t, "the member to stop", stopped.Load)
}
