//go:build compat

package compat

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// cluster is an etcd with three nodes and a gateway of one version, or with one secured node.
type cluster struct {
	*harness.Processes // its Dir is also the working directory of the cases

	version *version
	secured bool
	env     []string // of the cases
	flags   string   // of the nodes, beside nodeFlags
	routes  []Route  // of the release that is being compared

	began    time.Time
	addrs    map[string]string  // by placeholder, such as "http1"
	others   []*harness.Process // the gateway and the source
	nodes    int                // nodes 1 to this are running
	etcd     *clientv3.Client
	registry *httptest.Server

	keys  map[string]string // etcd after the previous case
	ends  map[string]int64  // end offsets after the previous case, by topic ID and partition
	fresh map[string]int64  // end offsets that followers may not have reached, by query string
}

// nodeFlags keep a stalled machine from causing a failover. net/http logs a recovered
// panic at the debug level.
const nodeFlags = "--session-ttl 10m --leader-lease 30s --log-level debug --pprof --min-free-disk -1 " +
	"--wal-file-size 4194304 --offsets-topic-partitions 2 --group-initial-rebalance-delay 1ms --leader-return-delay 1ms"

// prepare chooses the addresses and starts etcd. Nothing listens on the addresses called spare.
// The servers see none of the caller's environment.
func (c *cluster) prepare(t *testing.T, findPanic func(string) string) {
	c.began, c.nodes, c.Processes = time.Now(), 3, harness.NewProcesses(t)
	c.WorkDir, c.Env, c.FindPanic = c.Dir, []string{"NO_COLOR=1", "GOMAXPROCS=1"}, findPanic
	c.SpawnEtcd(1, "http", "--unsafe-no-fsync")
	c.addrs = map[string]string{"etcd": strings.TrimPrefix(c.EtcdURL[0], "http://"), "etcd-peer": strings.TrimPrefix(c.EtcdPeerURL[0], "http://")}
	for name := range strings.FieldsSeq("gateway-kafka gateway-http source source-http registry spare1 spare2 spare3") {
		c.addrs[name] = harness.Addrs(t, 1)[0]
	}
	flags := "--config raftsman.yaml " + c.expand(c.flags) + " " + nodeFlags
	if c.secured {
		c.nodes, flags = 1, flags+" --secure --bootstrap --client-dir client"
	}
	for i, id := range []string{"1", "2", "3"} {
		c.AddNode(c.version.binary, "node"+id, strings.Fields(flags)...)
		c.addrs["kafka"+id], c.addrs["http"+id], c.addrs["peer"+id] = c.Kafka[i], c.HTTP[i], c.Peer[i]
	}
}

// start returns when all servers are ready. Any goroutine may call it. Call close even if it fails.
func (c *cluster) start(ctx context.Context) (err error) {
	c.ends, c.fresh = map[string]int64{}, map[string]int64{}
	if err := errors.Join(c.prepareShell(), c.awaitOK(ctx, c.Etcds[0], "http://{etcd}/health")); err != nil {
		return err
	}
	if c.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{c.addrs["etcd"]}, Logger: zap.NewNop()}); err != nil {
		return err
	}
	if err := c.Node(1).Start(); err != nil { // alone at first, so that it becomes the controller
		return err
	}
	if c.secured {
		return c.awaitSecured(ctx)
	}
	if err := c.awaitOK(ctx, c.Node(1), "http://{http1}/leader"); err != nil {
		return err
	}
	if err := errors.Join(c.Node(2).Start(), c.Node(3).Start()); err != nil {
		return err
	}
	for id := 1; id <= c.nodes; id++ {
		if err := c.awaitOK(ctx, c.Node(id), fmt.Sprintf("http://{http%d}/readyz", id)); err != nil {
			return err
		}
	}
	gateway, err := c.startServer("gateway", "gateway --pprof --log-level debug --etcd-endpoints http://{etcd} --addr {gateway-kafka} --http-addr {gateway-http}")
	if err != nil {
		return err
	}
	return errors.Join(c.awaitOK(ctx, gateway, "http://{gateway-http}/readyz"), c.awaitOK(ctx, gateway, "http://{gateway-http}/nodes"),
		c.awaitStatus(ctx), c.awaitCoordinator(ctx, "kafka1"))
}

func (c *cluster) close() {
	if c.etcd != nil {
		c.etcd.Close()
	}
	if c.registry != nil {
		c.registry.Close()
	}
	for _, s := range slices.Concat(c.others, c.Nodes, c.Etcds) {
		s.Kill()
	}
}

// expand replaces placeholders such as {http1} with addresses.
func (c *cluster) expand(text string) string {
	for name, addr := range c.addrs {
		text = strings.ReplaceAll(text, "{"+name+"}", addr)
	}
	return text
}

// prepareShell gives the cases a PATH of a few programs, and variables that replace every
// default address and file with the cluster's own.
func (c *cluster) prepareShell() error {
	bin := filepath.Join(c.Dir, "bin")
	functions, err := filepath.Abs("testdata/functions.sh")
	err = errors.Join(err, os.Mkdir(bin, 0o700), os.WriteFile(filepath.Join(c.Dir, "raftsman.yaml"), []byte("cluster: default\n"), 0o600))
	for _, name := range append(strings.Fields("../../bin/etcd ../../bin/etcdctl cat cp curl cut grep jq ls mv sed seq sleep sort uniq"), c.version.binary) {
		path, lookErr := exec.LookPath(name)
		path, absErr := filepath.Abs(path)
		err = errors.Join(err, lookErr, absErr, os.Symlink(path, filepath.Join(bin, filepath.Base(name))))
	}
	c.env = append(c.env, "PATH="+bin, "HOME="+c.Dir, "TMPDIR="+c.Dir, "TZ=UTC", "BASH_ENV="+functions, "RAFTSMAN_CONFIG=raftsman.yaml",
		"RAFTSMAN_BROKERS="+c.addrs["kafka1"], "RAFTSMAN_HTTP="+c.addrs["http1"], "ETCDCTL_ENDPOINTS=http://"+c.addrs["etcd"],
		"SOURCE_BROKERS="+c.addrs["source"], "SOURCE_HTTP="+c.addrs["source-http"], "ETCDCTL_DIAL_TIMEOUT=1m", "ETCDCTL_COMMAND_TIMEOUT=1m")
	if c.secured {
		c.env = append(c.env, "RAFTSMAN_PROFILE_FILE=client/profile.yaml")
	}
	return err
}

// awaitOK waits for a server to stop reporting that it is unavailable. It accepts 404, so
// that a lost route is reported as a difference and not as a timeout.
func (c *cluster) awaitOK(ctx context.Context, server *harness.Process, url string) error {
	return awaitServer(ctx, server, url, func() error {
		r, err := c.request(ctx, http.MethodGet, url, "")
		if err == nil && r.status >= 500 {
			err = fmt.Errorf("status %d: %s", r.status, r.body)
		}
		return err
	})
}

func (c *cluster) awaitSecured(ctx context.Context) error {
	err := awaitServer(ctx, c.Node(1), "the administrator's login", func() error {
		_, err := c.version.run(ctx, nil, "user", "list", "--brokers", c.addrs["kafka1"], "--profile-file", filepath.Join(c.Dir, "client", "profile.yaml"))
		return err
	})
	if err != nil {
		return err
	}
	return c.awaitOK(ctx, c.Node(1), "http://{http1}/readyz")
}

// logIn makes a request the administrator's. It reads the CA each time, because a case
// may have rotated it.
func (c *cluster) logIn(req *http.Request, transport *http.Transport) error {
	ca, err := os.ReadFile(filepath.Join(c.Dir, "client", "ca.pem"))
	settings, readErr := os.ReadFile(filepath.Join(c.Dir, "client", "librdkafka.conf"))
	_, password, _ := strings.Cut(string(settings), "sasl.password=")
	password, _, _ = strings.Cut(password, "\n")
	req.URL.Scheme = "https"
	req.SetBasicAuth("admin", password)
	transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(ca)
	return errors.Join(err, readErr)
}

// checkIdentity fails unless commands that name no address reach this cluster.
func (c *cluster) checkIdentity(ctx context.Context) error {
	r, err := c.shell(ctx, fmt.Sprintf(`{ raftsman cluster status -o json && etcdctl get --prefix / --print-value-only; } |
		jq -es '(.[0].cluster_id // "none") as $id | .[1:] | map(objects) | any(.pid == %d) and any(.cluster_id == $id)'`, c.Node(1).PID()))
	if err == nil && r.failed {
		err = fmt.Errorf("commands do not reach the test's own cluster: %s", r.stderr)
	}
	return err
}

var panicText = regexp.MustCompile(`(panic|fatal error:|BUG:).*`)
