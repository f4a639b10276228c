//go:build system

package system

import (
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestSecureARunningCluster secures three nodes and their embedded etcd by two rolling restarts.
func TestSecureARunningCluster(t *testing.T) {
	t.Parallel()
	s := newLANSite(t, 3)
	plainEtcdctl := func(args ...string) (string, error) {
		return tryRun(20*time.Second, append([]string{harness.Binary(t, "etcdctl"), "--endpoints", s.EtcdURL[0]}, args...)...)
	}
	s.up(1, "--insecure", "--discover", "--bootstrap", "--discover-timeout", "1s")
	s.up(2, "--insecure", "--join", s.HTTP[0])
	s.up(3, "--insecure", "--join", s.HTTP[0])
	s.awaitMembers(plainEtcdctl, "http", 1, 2, 3)
	s.works("without security")

	s.Stop(1)
	s.refuses(1, "add --allow-plaintext until every node is secured", "--secure", "--bootstrap")
	lenient := []string{"--insecure", "--secure", "--allow-plaintext", "--acl-report-only"}
	s.up(1, append(lenient, "--bootstrap")...)
	for id := 2; id <= 3; id++ {
		flags := s.joining(1, lenient...)
		s.Stop(id)
		s.up(id, flags...)
	}
	s.awaitNodes("three lenient nodes", 3, func(_ enroll.Status, n enroll.NodeStatus) bool { return n.Secured && n.Plaintext && n.ReportOnly })
	s.works("after the first rolling restart")
	s.awaitLog(2, "declined TLS on the peer port")
	for _, noise := range []string{"does not speak raftsman's node protocol", "Server closed"} {
		if strings.Contains(s.Node(2).Output(), noise) {
			t.Errorf("a node warns of %q, although nothing is wrong", noise)
		}
	}
	if got := s.plaintextPorts(1); len(got) != 5 {
		t.Errorf("with --allow-plaintext only these ports answer it: %v", got)
	}
	if out, err := s.raftsman("consume", "lines"); err != nil || !strings.Contains(out, "after the first") {
		t.Errorf("a client without TLS: %v\n%s", err, out)
	}

	for id := 1; id <= 3; id++ {
		s.Stop(id)
		s.up(id, "--insecure") // left over, and without effect
	}
	s.awaitNodes("three strict nodes", 3, enforces)
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.works("after the second rolling restart")
	for id := 1; id <= 3; id++ {
		s.refusesPlaintext(id)
	}
	s.refusesStrangers()
}

// TestRotateCA rotates the CA of three nodes and their embedded etcd. One node misses the first
// step and catches up by itself; then it misses a whole rotation, and needs a token.
func TestRotateCA(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.up(1, "--bootstrap", "--secure")
	s.up(2, s.joining(1)...)
	s.up(3, s.joining(1)...)
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.awaitHolders(1, 2, 3)
	s.works("at first")
	first := readText(t, s.data(1, "client", "ca.pem"))

	s.Stop(3)
	if _, err := s.try("", "security", "rotate-ca"); err == nil || !strings.Contains(err.Error(), "nodes [3] are down") {
		t.Fatalf("a rotation without a node: %v", err)
	}
	s.admin("security", "rotate-ca", "--force")
	s.up(3)
	s.awaitNodes("the returned node to catch up", 3, enforces)
	s.admin("security", "retire-ca", "--yes")
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.works("with the second CA")
	for id := 1; id <= 3; id++ {
		if strings.Contains(readText(t, s.data(id, "security", "ca.pem")), first) {
			t.Errorf("machine %d still trusts the first CA", id)
		}
	}

	s.Stop(3)
	s.admin("security", "rotate-ca", "--force")
	s.admin("security", "retire-ca", "--yes", "--force")
	s.up(3, s.joining(1)...)
	s.awaitNodes("the returned node to have a new certificate", 3, enforces)
	s.awaitHolders(1, 2, 3)
	s.Stop(2) // etcd and the topic now need machine 3
	s.works("with the third CA")
}
