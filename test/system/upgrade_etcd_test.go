//go:build system

package system

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// The storage versions of the embedded etcd, below featurelevel.EtcdStorage and from it on.
const (
	heldEtcdStorage    = "3.6.0"
	currentEtcdStorage = "3.7.0"
)

// TestEtcdRollback checks that the previous release opens the embedded etcd's data until the feature level is raised.
func TestEtcdRollback(t *testing.T) {
	t.Parallel()
	all := listReleases(t)
	r := findRelease(t, all[len(all)-1])
	if r.level >= featurelevel.EtcdStorage {
		t.Fatal("the previous release has etcd 3.7: delete this test and etcdmember/version.go, or move both to the next etcd")
	}
	t.Run("three", func(t *testing.T) { testRollbackOfThreeMembers(t, r.program) })
	t.Run("secured", func(t *testing.T) { testRollbackOfSecuredMembers(t, r.program) })
	t.Run("sole", func(t *testing.T) { testRollbackOfSoleMember(t, r.program) })
	t.Run("dev", func(t *testing.T) { testRollbackOfDev(t, r.program) })
}

func testRollbackOfThreeMembers(t *testing.T, released string) {
	t.Parallel()
	current := harness.Binary(t, "raftsman")
	e := embeddedUpgrade{site: newSite(t, 3)}
	e.bootstrap(released)
	e.works("on the release")
	e.retry("topic", "create", "load", "--if-not-exists", "--partitions", "3", "--replication-factor", "3")
	loads := startLoads(t, e.Kafka, "load", 3)

	e.rollTo(current, loads...)
	e.fillEtcdLog()
	e.replaceMember(3)
	e.restartAll(current) // a new leader of etcd decides about the version at once
	e.awaitEtcdStorage(heldEtcdStorage, 3)

	e.serve[0][0] = released
	e.replaceMember(1) // the old etcd installs a snapshot of the new one
	e.rollTo(released, loads...)
	e.rollTo(current, loads...)
	e.retry("cluster", "level", "--raise")
	e.awaitEtcdStorage(currentEtcdStorage, 3)
	e.works("after the raise")
	finishAll(t, loads...)
	for _, l := range loads {
		l.verify(t, e.Kafka)
	}
}

func testRollbackOfSecuredMembers(t *testing.T, released string) {
	t.Parallel()
	e := embeddedUpgrade{site: newSite(t, 3), secured: true}
	e.bootstrap(released)
	e.works("on the release")
	e.restartAll(harness.Binary(t, "raftsman"))
	e.awaitEtcdStorage(heldEtcdStorage, 3)
	e.rollTo(released)
}

// testRollbackOfSoleMember also lets the cluster grow, for which its member must end etcd's downgrade.
func testRollbackOfSoleMember(t *testing.T, released string) {
	t.Parallel()
	current := harness.Binary(t, "raftsman")
	e := embeddedUpgrade{site: newSite(t, 3)}
	e.serve[0][0] = released
	e.serve[0] = append(e.serve[0], loopbackDiscovery(t)...)
	e.up(1, "--bootstrap", "--discover")
	e.works("on the release")
	for _, program := range []string{current, released, current} {
		e.Node(1).MustKill()
		e.serve[0][0] = program
		e.up(1)
		e.works("on " + program)
	}
	e.awaitEtcdStorage(heldEtcdStorage, 1)

	e.up(2, "--join", e.HTTP[0])
	e.up(3, "--join", e.HTTP[0])
	e.awaitMembers(e.embeddedEtcdctl, "http", 1, 2, 3)
	e.restartAll(current)
	e.rollTo(released)
}

func testRollbackOfDev(t *testing.T, released string) {
	t.Parallel()
	current := harness.Binary(t, "raftsman")
	dir := t.TempDir()
	port := consecutivePorts(t, 3)
	brokers := fmt.Sprint("127.0.0.1:", port)
	var want string
	for i, program := range []string{released, current, released} {
		p := harness.NewProcesses(t).Spawn("dev", program, "dev", "--nodes", "1", "--data-dir", dir,
			"--kafka-port", fmt.Sprint(port), "--http-port", fmt.Sprint(port+1), "--etcd-port", fmt.Sprint(port+2))
		waitFor(t, "the ready line", time.Minute, func() bool {
			p.MustRun()
			return strings.Contains(p.Output(), "ready in")
		})
		line := fmt.Sprintln(i)
		want += line
		command(t, "", program, "topic", "create", "lines", "--if-not-exists", "--partitions", "1", "--brokers", brokers)
		command(t, line, program, "produce", "lines", "--brokers", brokers)
		if got := string(command(t, "", program, "consume", "lines", "--brokers", brokers)); got != want {
			t.Fatalf("run %d reads %q, want %q", i, got, want)
		}
		p.MustSignal(syscall.SIGINT)
		<-p.Done()
	}
}

// rollTo restarts one node after the other with a program, and expects each load to continue in between.
func (e embeddedUpgrade) rollTo(program string, loads ...*load) {
	e.t.Helper()
	for id := 1; id <= 3; id++ {
		e.Stop(id)
		e.serve[id-1][0] = program
		e.up(id)
		e.works(fmt.Sprintf("with %s on node %d", program, id))
		for _, l := range loads {
			from := l.sent()
			waitFor(e.t, "acknowledgements", time.Minute, func() bool { return l.ackedFrom(from) > 0 })
		}
	}
}

// restartAll kills all nodes, and starts them with a program.
func (e embeddedUpgrade) restartAll(program string) {
	e.t.Helper()
	for _, p := range e.Nodes {
		p.MustKill()
	}
	for id := 1; id <= 3; id++ {
		e.serve[id-1][0] = program
		e.launch(id)
	}
	for id := 1; id <= 3; id++ {
		e.WaitReady(id)
	}
	e.works("after a restart of all nodes")
}

// fillEtcdLog writes until the members have taken snapshots and trimmed their logs.
func (e embeddedUpgrade) fillEtcdLog() {
	e.t.Helper()
	client, err := clientv3.New(testetcd.ClientConfig(e.etcdClient...))
	if err != nil {
		e.t.Fatal(err)
	}
	defer client.Close()
	for range 2100 {
		if _, err := client.Put(e.t.Context(), "/filler", ""); err != nil {
			e.t.Fatal(err)
		}
	}
}

// replaceMember deletes a node's etcd data, and waits until it has a new member.
func (e embeddedUpgrade) replaceMember(id int) {
	e.t.Helper()
	e.Stop(id)
	if err := os.RemoveAll(e.data(id, "etcd")); err != nil {
		e.t.Fatal(err)
	}
	before := len(e.Node(id).Output())
	e.up(id)
	waitFor(e.t, "a new etcd member", 90*time.Second, func() bool {
		return strings.Contains(e.Node(id).Output()[before:], "was promoted to a voter")
	})
}

// awaitEtcdStorage waits until etcd has n members, and all have a storage version.
func (e embeddedUpgrade) awaitEtcdStorage(want string, n int) {
	e.t.Helper()
	e.until("etcd's storage version "+want, func() error {
		out, err := e.embeddedEtcdctl("endpoint", "status", "--cluster", "-w", "json")
		var members []struct {
			Status struct{ StorageVersion string }
		}
		if err != nil || json.Unmarshal([]byte(out), &members) != nil || len(members) != n {
			return fmt.Errorf("%v\n%s", err, out)
		}
		for _, m := range members {
			if m.Status.StorageVersion != want {
				return fmt.Errorf("the members are %s", out)
			}
		}
		return nil
	})
}
