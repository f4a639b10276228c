//go:build system

package system

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// TestNoPortServesAStranger installs three machines with the shipped settings, and tries every port of the first
// from another host.
func TestNoPortServesAStranger(t *testing.T) {
	t.Parallel()
	t.Run("embedded etcd", func(t *testing.T) {
		s := newLANSite(t, 3)
		s.refuses(1, "--insecure", "--seeds", strings.Join(s.HTTP, ","))
		s.installSecured("")
		s.refusesStrangers()
	})
	t.Run("shipped etcd", func(t *testing.T) {
		s := newLANSite(t, 3)
		dir := t.TempDir()
		names := []string{"/etc/etcd", dir}
		for id := 1; id <= 3; id++ {
			names = append(names, fmt.Sprint("DNS:vm", id), "IP:"+s.lab.ip(id), fmt.Sprint("vm", id), s.lab.ip(id))
		}
		here := strings.NewReplacer(names...)
		makeEtcdCertificates(t, dir, here)
		s.externalEtcd = true
		for id := 1; id <= 3; id++ {
			s.startShippedEtcd(id, here)
		}
		s.installSecured(here.Replace(manualEtcdSettings(t)))
		s.refusesStrangers()

		own := profile.Profile{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
		if status, _, err := getAs(t, own, "https://"+s.etcdClient[0]+"/version"); status != http.StatusOK {
			t.Errorf("with etcd's own certificate: %d, %v", status, err)
		}
		for _, cert := range []string{"", filepath.Join(s.Dir, "bob", "cert.pem")} {
			stranger := profile.Profile{CA: own.CA, Cert: cert, Key: cert}
			for _, addr := range []string{s.etcdClient[0], s.etcdPeer[0]} {
				if status, _, err := getAs(t, stranger, "https://"+addr+"/version"); err == nil {
					t.Errorf("with the certificate %q, %s responds with %d", cert, addr, status)
				}
			}
		}
	})
}

// makeEtcdCertificates runs the manual's commands for them in dir.
func makeEtcdCertificates(t *testing.T, dir string, here *strings.Replacer) {
	t.Helper()
	for _, line := range manualCommands(t, "install.md", "With your own etcd")[:2] {
		mustRun(t, time.Minute, "sh", "-ec", "cd "+dir+"; "+here.Replace(line))
	}
}

// manualEtcdSettings are the lines of raftsman.yaml for the shipped etcd.
func manualEtcdSettings(t *testing.T) string {
	t.Helper()
	page := readText(t, filepath.Join("..", "..", "docs", "operations", "install.md"))
	return strings.Join(regexp.MustCompile(`(?m)etcd-(endpoints|cacert|cert|key): .*\n`).FindAllString(page, -1), "")
}

func shippedFile(t *testing.T, name string) string {
	t.Helper()
	return readText(t, filepath.Join("..", "..", "deploy", "systemd", name))
}

func (s *site) startShippedEtcd(id int, here *strings.Replacer) {
	s.t.Helper()
	p := s.NewProcess(fmt.Sprint("etcd-", id), "ip", "netns", "exec", s.lab.ns(id), harness.Binary(s.t, "etcd"))
	var variables []string
	for _, line := range regexp.MustCompile(`(?m)^ETCD_.*`).FindAllString(shippedFile(s.t, "etcd.default"), -1) {
		if !strings.HasPrefix(line, "ETCD_INITIAL_CLUSTER=") {
			line = strings.Replace(line, "vm1", fmt.Sprint("vm", id), 1)
		}
		variables = append(variables, strings.Replace(here.Replace(line), "/var/lib/etcd", s.EtcdDir(id), 1))
	}
	p.Env = child.Environ(variables...)
	p.MustStart()
}

// installSecured starts all machines with the shipped secured settings and more. It checks that the first has no
// ports besides those that refusesStrangers tries.
func (s *site) installSecured(more string) {
	t := s.t
	t.Helper()
	secret := filepath.Join(s.Dir, "join-secret")
	s.admin("security", "create-secret", secret)
	settings := shippedFile(t, "raftsman-secure.yaml") + more + fmt.Sprintf("seeds: [%s]\njoin-secret-file: %s\n", strings.Join(s.HTTP, ", "), secret)
	file := writeText(t, filepath.Join(s.Dir, "raftsman.yaml"), settings)
	for id := range s.Nodes {
		s.launch(id+1, "--config", file)
	}
	for id := range s.Nodes {
		s.WaitReady(id + 1)
	}
	s.works("after the installation")
	sockets := mustRun(t, time.Minute, "ip", "netns", "exec", s.lab.ns(1), "ss", "-Hltun")
	for line := range strings.Lines(sockets) {
		addr := strings.Fields(line)[4]
		_, port, _ := strings.CutLast(addr, ":")
		if !strings.HasPrefix(addr, "127.") && !slices.Contains([]string{"9092", "8080", "7070", "2379", "2380"}, port) {
			t.Errorf("machine 1 also listens on %s", addr)
		}
	}
}
