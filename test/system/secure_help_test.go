//go:build system

package system

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// site is machines whose nodes are started one by one, each time with other flags. Machine 1
// secures the cluster, and has the administrator's settings.
type site struct {
	*cluster
	serve                [][]string // of each machine: the command without the flags that change
	etcdClient, etcdPeer []string
	externalEtcd         bool     // the nodes do not run the etcd at those addresses
	lab                  *lab     // nil on loopback
	written              []string // to the topic "lines"
	program              string   // of the administrator's commands; default bin/raftsman
}

// newSite makes n machines on loopback, without a node.
func newSite(t *testing.T, n int) *site {
	t.Helper()
	s := &site{cluster: newCluster(t)}
	s.WaitReady = s.awaitHealthcheck
	s.Reserve(n)
	for id := 1; id <= n; id++ {
		p := harness.Ports(t, 2)
		s.etcdClient, s.etcdPeer = append(s.etcdClient, fmt.Sprint("127.0.0.1:", p[0])), append(s.etcdPeer, fmt.Sprint("127.0.0.1:", p[1]))
		s.Nodes = append(s.Nodes, s.NewProcess(fmt.Sprint("machine-", id)))
		s.serve = append(s.serve, []string{
			harness.Binary(t, "raftsman"), "serve", "--data-dir", s.data(id), "--wal-file-size", walFileSize,
			"--kafka-addr", s.Kafka[id-1], "--http-addr", s.HTTP[id-1], "--peer-addr", s.Peer[id-1], "--etcd-client-port", fmt.Sprint(p[0]), "--etcd-peer-port", fmt.Sprint(p[1]),
		})
	}
	return s
}

// newLANSite makes n machines in network namespaces, whose nodes have no address flags.
func newLANSite(t *testing.T, n int) *site {
	t.Helper()
	l := newLAN(t, n)
	s := &site{cluster: l.cluster, lab: l.lab}
	s.WaitReady = s.awaitHealthcheck
	for id := 1; id <= n; id++ {
		s.Node(id).Env = child.Environ("GOMAXPROCS=1")
		s.Peer, s.etcdPeer = append(s.Peer, l.lab.ip(id)+":7070"), append(s.etcdPeer, l.lab.ip(id)+":2380")
		s.etcdClient = append(s.etcdClient, l.lab.ip(id)+":2379")
		s.serve = append(s.serve, []string{
			"ip", "netns", "exec", l.lab.ns(id), harness.Binary(t, "raftsman"), "serve", "--data-dir", s.data(id), "--wal-file-size", walFileSize,
		})
	}
	return s
}

// data names a machine's data directory, or a file in it.
func (s *site) data(id int, file ...string) string {
	return filepath.Join(append([]string{s.Dir, fmt.Sprintf("machine-%d", id), "data"}, file...)...)
}

func (s *site) launch(id int, flags ...string) {
	s.t.Helper()
	s.Node(id).Args = slices.Concat(s.serve[id-1], flags)
	s.Node(id).MustStart()
}

// up starts a node and waits until it serves.
func (s *site) up(id int, flags ...string) {
	s.t.Helper()
	s.launch(id, flags...)
	s.WaitReady(id)
}

// awaitHealthcheck asks with or without TLS, as the node requires.
func (s *site) awaitHealthcheck(id int) {
	s.t.Helper()
	s.until(fmt.Sprintf("machine %d to be ready", id), func() error {
		s.Node(id).MustRun()
		_, err := tryRun(20*time.Second, harness.Binary(s.t, "raftsman"), "healthcheck", "--http", s.HTTP[id-1])
		return err
	})
}

// refuses starts a node that must end, and say why.
func (s *site) refuses(id int, says string, flags ...string) {
	s.t.Helper()
	p := s.Node(id)
	before := len(p.Output())
	s.launch(id, flags...)
	select {
	case <-p.Done():
	case <-time.After(time.Minute):
		s.t.Fatalf("the node runs, and should say %q", says)
	}
	if out := p.Output()[before:]; p.State().Success() || !strings.Contains(out, says) {
		s.t.Errorf("the node should fail and say %q: %v\n%s", says, p.State(), out)
	}
}

func (s *site) awaitLog(id int, text string) {
	s.t.Helper()
	waitFor(s.t, fmt.Sprintf("machine %d to log %q", id, text), time.Minute, func() bool { return strings.Contains(s.Node(id).Output(), text) })
}

// joining are the flags with which a node gets its certificate through another.
func (s *site) joining(via int, more ...string) []string {
	s.t.Helper()
	return append([]string{"--join", s.HTTP[via-1], "--join-token", strings.TrimSpace(s.admin("security", "join-token"))}, more...)
}

func (s *site) adminCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(s.program, harness.Binary(s.t, "raftsman")), args...)
	cmd.Env = child.Environ("RAFTSMAN_BROKERS="+strings.Join(s.Kafka, ","), "RAFTSMAN_HTTP="+strings.Join(s.HTTP, ","))
	if name := s.data(1, "client", profile.FileName); fileExists(name) {
		cmd.Env = append(cmd.Env, "RAFTSMAN_PROFILE_FILE="+name)
	}
	return cmd
}

// try runs a command as the administrator, and returns its standard output.
func (s *site) try(stdin string, args ...string) (string, error) {
	ctx, cancel := contextOf(s.t, 3*time.Minute)
	defer cancel()
	cmd := s.adminCommand(ctx, args...)
	var errs strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("raftsman %v: %w\n%s%s", args, err, out, errs.String())
	}
	return string(out), err
}

func fileExists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func (s *site) admin(args ...string) string {
	s.t.Helper()
	out, err := s.try("", args...)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}

// until repeats an attempt until it succeeds.
func (s *site) until(what string, attempt func() error) {
	s.t.Helper()
	testwait.Wait{Limit: 90 * time.Second, Costly: true}.For(s.t, what, attempt)
}

// works changes the metadata, writes a record, and reads all that were written so far.
func (s *site) works(when string) {
	s.t.Helper()
	for _, args := range [][]string{{"lines"}, {fmt.Sprint("topic-", len(s.written)), "--replication-factor", "1"}} {
		s.until("a topic to be created "+when, func() error {
			_, err := s.try("", append([]string{"topic", "create", "--if-not-exists", "--partitions", "1"}, args...)...)
			return err
		})
	}
	if _, err := s.try(when+"\n", "produce", "lines"); err != nil {
		s.t.Fatal(err)
	}
	s.written = append(s.written, when)
	if got, want := s.admin("consume", "lines"), strings.Join(s.written, "\n")+"\n"; got != want {
		s.t.Fatalf("%s the topic holds %q, want %q", when, got, want)
	}
	s.t.Log("works", when)
}

// awaitNodes waits until `security status` lists n registered nodes, and all satisfy cond.
func (s *site) awaitNodes(what string, n int, cond func(enroll.Status, enroll.NodeStatus) bool) {
	s.t.Helper()
	s.until(what, func() error {
		out, err := s.try("", "security", "status", "-o", "json")
		var status enroll.Status
		if err != nil || json.Unmarshal([]byte(out), &status) != nil {
			return fmt.Errorf("%v\n%s", err, out)
		}
		nodes := slices.DeleteFunc(status.Nodes, func(n enroll.NodeStatus) bool { return !n.Registered })
		if len(nodes) != n || slices.ContainsFunc(nodes, func(n enroll.NodeStatus) bool { return !cond(status, n) }) {
			return fmt.Errorf("the status is %s", out)
		}
		return nil
	})
}

func enforces(s enroll.Status, n enroll.NodeStatus) bool {
	return n.Secured && !n.Plaintext && !n.ReportOnly && n.Generation == s.Generation
}

// awaitHolders waits until just these machines have the CA's key on disk.
func (s *site) awaitHolders(want ...int) {
	s.t.Helper()
	waitFor(s.t, fmt.Sprintf("machines %v to hold the CA's key", want), time.Minute, func() bool {
		for id := 1; id <= len(s.Nodes); id++ {
			if fileExists(s.data(id, "security", "authority.json")) != slices.Contains(want, id) {
				return false
			}
		}
		return true
	})
}

// adminEtcdctl runs etcdctl with the settings that the first node wrote.
func (s *site) adminEtcdctl(args ...string) (string, error) {
	return tryRun(20*time.Second, append([]string{"sh", "-c", `. "$0" && exec "$@"`, s.data(1, "client", "etcdctl.env"), harness.Binary(s.t, "etcdctl")}, args...)...)
}

// awaitMembers waits until etcd's members are voters on these machines, and have only URLs of one scheme.
func (s *site) awaitMembers(etcdctl func(...string) (string, error), scheme string, machines ...int) {
	s.t.Helper()
	s.until(fmt.Sprintf("etcd members with %s on machines %v", scheme, machines), func() error {
		out, err := etcdctl("member", "list")
		n := len(machines)
		absent := func(id int) bool { return !strings.Contains(out, scheme+"://"+s.etcdPeer[id-1]+",") }
		if err != nil || slices.ContainsFunc(machines, absent) || strings.Count(out, scheme+"://") != 2*n || strings.Count(out, "://") != 2*n || strings.Count(out, ", false") != n {
			return fmt.Errorf("%v\n%s", err, out)
		}
		return nil
	})
}

// adminProfile is read anew each time, since its CA changes.
func (s *site) adminProfile() profile.Profile {
	s.t.Helper()
	p, err := profile.Read(s.data(1, "client", profile.FileName))
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

func tlsOf(t *testing.T, p profile.Profile) *tls.Config {
	t.Helper()
	cfg, err := p.TLSConfig()
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// getAs asks for a URL with a profile's TLS and credentials.
func getAs(t *testing.T, p profile.Profile, url string) (status int, body string, err error) {
	t.Helper()
	return requestAs(t, p, http.MethodGet, url, "")
}

func requestAs(t *testing.T, p profile.Profile, method, url, send string) (status int, body string, err error) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(send))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if login, err := p.Authorization(); err != nil {
		t.Fatal(err)
	} else if login != "" {
		req.Header.Set("Authorization", login)
	}
	client := http.Client{Timeout: 30 * time.Second, Transport: &http.Transport{TLSClientConfig: tlsOf(t, p), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func writeText(t *testing.T, name, text string) string {
	t.Helper()
	if err := pki.WriteFile(name, []byte(text)); err != nil {
		t.Fatal(err)
	}
	return name
}

// pingAs asks once for metadata, with a profile's TLS and credentials.
func pingAs(t *testing.T, p profile.Profile, addr string) error {
	t.Helper()
	client, err := p.Kafka(dial.TCP(10*time.Second), kgo.SeedBrokers(addr), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	return client.Ping(t.Context())
}

// manualCommands returns the commands in the console blocks of one section of the operations manual.
func manualCommands(t *testing.T, page, heading string) (commands []string) {
	t.Helper()
	_, section, _ := strings.Cut(readText(t, filepath.Join("..", "..", "docs", "operations", page)), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	for _, found := range regexp.MustCompile(`(?m)^ *\$ ((?:.*\\\n)*.*)`).FindAllStringSubmatch(section, -1) {
		commands = append(commands, found[1])
	}
	if len(commands) == 0 {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return commands
}
