//go:build system

package system

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// opensslCA is a directory in which the manual's openssl commands run.
type opensslCA struct {
	t            *testing.T
	dir, forNode string
}

func newOpensslCA(t *testing.T) *opensslCA {
	t.Helper()
	commands := manualCommands(t, "certificates.md", "Your own CA")
	ca := &opensslCA{t, t.TempDir(), commands[1]}
	ca.run(commands[0])
	return ca
}

func (ca *opensslCA) run(line string) {
	ca.t.Helper()
	command(ca.t, "", "sh", "-ec", `cd "$0"; `+line, ca.dir)
}

func (ca *opensslCA) text(name string) string { return readText(ca.t, filepath.Join(ca.dir, name)) }

// issue returns a certificate and its key. Pairs of texts are replaced in the manual's command.
func (ca *opensslCA) issue(id int, replace ...string) (cert, key string) {
	ca.t.Helper()
	ca.run(strings.NewReplacer(append(replace, "node/1", fmt.Sprint("node/", id), "10.0.0.1", "127.0.0.1")...).Replace(ca.forNode))
	return ca.text("node-1.pem"), ca.text("node-1.key")
}

// TestOwnCertificates follows "Your own CA" in the manual with embedded etcd, rotation included.
func TestOwnCertificates(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	s, first, second := newSite(t, 3), newOpensslCA(t), newOpensslCA(t)
	file := func(id int, suffix string) string { return filepath.Join(s.Dir, fmt.Sprint("node-", id, suffix)) }
	bundle := writeText(t, filepath.Join(s.Dir, "ca.pem"), first.text("ca.pem"))
	install := func(ca *opensslCA, id int, replace ...string) {
		cert, key := ca.issue(id, replace...)
		writeText(t, file(id, ".pem"), cert)
		writeText(t, file(id, ".key"), key)
	}
	flags := func(id int, more ...string) []string {
		return append(more, "--tls-cert", file(id, ".pem"), "--tls-key", file(id, ".key"), "--tls-ca", bundle)
	}
	join := []string{"--join", s.HTTP[0]}
	const etcdName = ",DNS:etcd.default.raftsman.internal"

	install(first, 1)
	s.up(1, flags(1, "--bootstrap")...)
	install(first, 3, etcdName, "")
	s.refuses(3, "needs the subject alternative name "+etcdName[1:], flags(3, join...)...)
	for _, id := range []int{3, 2} { // the ids are the certificates', and not the next free ones
		install(first, id)
		s.up(id, flags(id, join...)...)
	}
	pair := func(name string, ca *opensslCA, id int, replace ...string) string {
		cert, key := ca.issue(id, replace...)
		return writeText(t, filepath.Join(s.Dir, name), cert+key)
	}
	oldNode, newNode := pair("old.pem", first, 2), pair("new.pem", second, 2)
	s.awaitMembers(func(args ...string) (string, error) {
		etcdctl := []string{harness.Binary(t, "etcdctl"), "--endpoints", "https://" + s.etcdClient[0], "--cacert", bundle, "--cert", oldNode, "--key", oldNode}
		return tryRun(20*time.Second, append(etcdctl, args...)...)
	}, "https", 1, 2, 3)
	s.awaitNodes("three secured nodes", 3, enforces)
	s.works("at first")
	s.admitsOnly(pair("client.pem", first, 0, "URI:raftsman://default/node/1,", "", etcdName, ""), oldNode)
	if _, err := s.try("", "security", "join-token"); err == nil || !strings.Contains(err.Error(), "has no CA of its own") {
		t.Errorf("a join token without the built-in CA: %v", err)
	}

	// awaitAll waits until the HTTP and etcd ports of all nodes admit one certificate and refuse another.
	awaitAll := func(what, trust, admitted, refused string) {
		t.Helper()
		s.until(what, func() error {
			for id := range 3 {
				for _, url := range []string{s.HTTP[id] + "/nodes", s.etcdClient[id] + "/version", s.etcdPeer[id] + "/version"} {
					for _, cert := range []string{admitted, refused} {
						status, _, err := getAs(t, profile.Profile{CA: trust, Cert: cert, Key: cert}, "https://"+url)
						if (status == http.StatusOK) != (cert == admitted) {
							return fmt.Errorf("with the certificate %q at %s: %d, %v", cert, url, status, err)
						}
					}
				}
			}
			return nil
		})
	}
	onlySecond := filepath.Join(second.dir, "ca.pem")
	writeText(t, bundle, first.text("ca.pem")+second.text("ca.pem"))
	awaitAll("the new CA to be trusted", bundle, newNode, "")
	for id := 1; id <= 3; id++ {
		install(second, id)
	}
	awaitAll("the new certificates to be in use", onlySecond, oldNode, "")
	writeText(t, bundle, second.text("ca.pem"))
	awaitAll("the old CA to be refused", onlySecond, newNode, oldNode)
	s.awaitNodes("three nodes with the new CA", 3, enforces)
	s.works("with the second CA")

	s.Stop(2)
	s.refuses(2, "give --tls-cert, --tls-key and --tls-ca at every start")
}
