//go:build system

package system

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// TestSecuredFromTheStart follows a cluster that `serve --bootstrap --secure` has made: nodes
// join, restart, leave and are replaced.
func TestSecuredFromTheStart(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4)
	s.up(1, "--bootstrap", "--secure")
	printed := regexp.MustCompile(`raftsman serve --data-dir DIR (--join \S+ --join-token-file \S+)`).FindStringSubmatch(s.Node(1).Output())
	if printed == nil {
		t.Fatal("the first node does not print how to add another")
	}
	join := strings.Fields(printed[1])
	s.refusesBadTokens(2, strings.TrimSpace(readText(t, join[3])))
	s.up(2, join...)
	s.up(3, "--join", s.HTTP[1], "--join-token-file", s.data(1, "client", enroll.TokenFile))
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.awaitHolders(1, 2, 3)
	s.up(4, join...)
	s.awaitNodes("four secured nodes", 4, enforces)
	s.awaitHolders(1, 2, 3)
	s.works("at first")
	s.refusesStrangers()
	s.runsTools()

	for _, p := range s.Nodes {
		p.MustKill()
	}
	s.Node(1).MustStart()
	s.Node(2).MustStart()
	s.launch(3)
	s.launch(4)
	for id := 1; id <= 4; id++ {
		s.WaitReady(id)
	}
	s.works("after all were killed")
	for id := 1; id <= 4; id++ {
		s.refusesPlaintext(id)
	}
	if n := strings.Count(s.Node(1).Output(), "--join-token"); n != 1 {
		t.Errorf("the first node printed %d tokens in two starts", n)
	}

	s.Node(3).MustKill()
	if err := os.RemoveAll(s.data(3)); err != nil {
		t.Fatal(err)
	}
	s.up(3, s.joining(4, "--node-id", "3")...)
	s.awaitHolders(1, 2, 3)
	waitFor(t, "the new disk to have an etcd member", time.Minute, func() bool { return fileExists(s.data(3, "etcd")) })
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.works("after a disk was replaced")

	s.admin("node", "decommission", "2", "--yes")
	s.awaitMembers(s.adminEtcdctl, "https", 1, 3, 4)
	s.awaitHolders(1, 2, 3, 4)
	s.Stop(2)
	s.works("after a holder of the CA was decommissioned")
}

// refusesBadTokens starts a new node with everything but a valid token.
func (s *site) refusesBadTokens(id int, good string) {
	s.t.Helper()
	expired := strings.TrimSpace(s.admin("security", "join-token", "--ttl", "1s"))
	parsed, err := pki.ParseToken(expired)
	if err != nil {
		s.t.Fatal(err)
	}
	other, err := pki.NewAuthority("default", time.Now())
	if err != nil {
		s.t.Fatal(err)
	}
	f := func(says, token string, more ...string) {
		s.t.Helper()
		s.refuses(id, says, append([]string{"--join", s.HTTP[0], "--join-token", token}, more...)...)
	}
	f("malformed or incomplete; raftsman security join-token makes one", good[:60])
	f("not from this cluster's current CA: raftsman security join-token", good[:len(good)-8]+expired[len(good)-8:])
	f("for another CA than that node's: raftsman security join-token", other.NewToken(time.Now().Add(time.Hour)))
	f("check --cluster", good, "--cluster", "other")
	waitFor(s.t, "a token to expire", time.Minute, func() bool { return time.Now().After(parsed.Expires) })
	f("the join token expired at", expired)
	s.refuses(id, "the cluster is secured: give this node --join-token", "--join", s.HTTP[0])
	s.refuses(id, "--join-token needs --join", "--join-token", good)
	s.refuses(id, "give --join and --join-token", "--secure")
}

// runsTools runs the commands that make connections of their own, with only the profile.
func (s *site) runsTools() {
	s.t.Helper()
	place := filepath.Join(s.Dir, "backup")
	s.admin("backup", "create", place, "lines")
	s.admin("backup", "restore", place, "--rename", "lines=restored")
	if got, want := s.admin("consume", "restored"), s.admin("consume", "lines"); got != want {
		s.t.Errorf("restored %q, want %q", got, want)
	}
	s.admin("cluster", "verify")
	s.admin("bench", "produce", "--records", "100", "--partitions", "1")
	s.admin("bench", "consume", "lines")
	s.admin("cluster", "restore-metadata", "--dry-run", "--force")
}

// TestSecuredWithOwnEtcd: the nodes are told where etcd is. Users and the CA outlive its loss.
func TestSecuredWithOwnEtcd(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	s.SpawnEtcd(1, "http")
	etcd := []string{"--etcd-endpoints", s.EtcdURL[0]}
	first := append([]string{"--bootstrap", "--secure"}, etcd...)
	s.up(1, first...)
	s.refuses(2, "node 1 has secured this cluster already: instead of --bootstrap give --join and --join-token", first...)
	s.up(2, s.joining(1, etcd...)...)
	s.awaitHolders(1, 2)
	s.works("at first")
	s.Stop(2)
	s.up(2, etcd...)
	s.refusesPlaintext(2)

	s.Etcds[0].MustKill()
	s.replaceEtcd("")
	s.until("the metadata to be restored", func() error {
		_, err := s.try("", "cluster", "restore-metadata", "--yes")
		return err
	})
	s.works("after etcd was lost")
	s.awaitNodes("two secured nodes", 2, func(status enroll.Status, n enroll.NodeStatus) bool {
		return enforces(status, n) && n.Generation == 1 && n.HoldsCA
	})
	s.admin("security", "rotate-ca")
	s.admin("security", "retire-ca", "--yes")
	s.works("with a new CA")
}

// TestDecommissionAllHoldersOfTheCA: the remaining node gets the key from those that leave.
func TestDecommissionAllHoldersOfTheCA(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4)
	s.SpawnEtcd(1, "http")
	etcd := []string{"--etcd-endpoints", s.EtcdURL[0]}
	s.up(1, append(etcd, "--bootstrap", "--secure")...)
	s.up(2, s.joining(1, etcd...)...)
	s.up(3, s.joining(1, etcd...)...)
	s.awaitHolders(1, 2, 3)
	s.up(4, s.joining(1, etcd...)...)

	s.Node(4).MustSignal(syscall.SIGSTOP) // so that it misses the steps in between
	for _, id := range []string{"1", "2", "3"} {
		s.admin("node", "decommission", id, "--yes", "--force", "--no-wait")
	}
	s.Node(4).MustSignal(syscall.SIGCONT)
	s.awaitHolders(1, 2, 3, 4)
	for id := 1; id <= 3; id++ {
		s.Node(id).MustKill()
	}
	s.admin("security", "join-token", "--http", s.HTTP[3])
}

// TestSecuredByDiscovery: nodes with no address flags find a secured cluster on the network.
func TestSecuredByDiscovery(t *testing.T) {
	t.Parallel()
	s := newLANSite(t, 2)
	s.up(1, "--discover", "--bootstrap", "--secure", "--discover-timeout", "2s")
	s.refuses(2, "--join-token", "--discover", "--insecure")
	s.refuses(2, "--join-token", "--discover", "--bootstrap", "--secure")
	s.up(2, "--discover", "--join-token-file", s.data(1, "client", enroll.TokenFile))
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2)
	s.works("with two nodes")
	if _, err := os.Stat(s.data(2, "client")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the second node has an administrator's settings: %v", err)
	}
}
