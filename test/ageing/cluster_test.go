//go:build ageing

package ageing

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
	"github.com/raftsman/raftsman/pkg/raftsmantest"
)

// cluster is three secured nodes with embedded etcd, each in its own process.
type cluster struct {
	*harness.Processes
	t     *testing.T
	nodes []*process
	store string // the directory of tiered storage
	admin profile.Profile
	http  *http.Client
	etcd  *clientv3.Client

	source        *kgo.Client // of the cluster that mirrors copy, which runs in the test's process
	sourceBrokers []string

	ahead      time.Duration // of the nodes' clocks
	rounds     int
	restarts   int
	operations atomic.Int64
}

type process struct {
	*harness.Process
	spec nodeSpec
}

func startCluster(t *testing.T) *cluster {
	transport := &http.Transport{MaxIdleConnsPerHost: roundsAtOnce}
	c := &cluster{Processes: harness.NewProcesses(t), t: t, store: t.TempDir(), http: &http.Client{Transport: transport}}
	c.Launch, c.WaitReady = c.launch, func(id int) { c.setClock(c.nodes[id-1]) }
	source := raftsmantest.Start(t)
	c.source, c.sourceBrokers = source.Client(t), source.Brokers()
	first := c.addNode(node.Join{Bootstrap: true})
	token, err := os.ReadFile(filepath.Join(first.Dir, "client", enroll.TokenFile))
	c.check(err)
	for range 2 {
		c.addNode(node.Join{Via: first.HTTP, Token: strings.TrimSpace(string(token))})
	}
	c.admin, err = profile.Read(filepath.Join(first.Dir, "client", profile.FileName))
	c.check(err)
	transport.TLSClientConfig, err = c.admin.TLSConfig()
	c.check(err)
	etcdTLS, err := (&profile.Profile{CA: c.admin.CA, Cert: c.admin.EtcdCert, Key: c.admin.EtcdCert}).TLSConfig()
	c.check(err)
	c.etcd, err = clientv3.New(clientv3.Config{Endpoints: []string{loopback(first.Join.EtcdClientPort)}, TLS: etcdTLS, Logger: zap.NewNop()})
	c.check(err)
	t.Cleanup(func() { c.etcd.Close() })
	return c
}

func (c *cluster) awaitEtcdVoters() {
	c.await("three voters in etcd", func(ctx context.Context) error {
		list, err := c.etcd.MemberList(ctx)
		if err != nil {
			return err
		}
		voters := 0
		for _, m := range list.Members {
			if !m.IsLearner {
				voters++
			}
		}
		return expect(voters == 3, "the members are %v", list.Members)
	})
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func (c *cluster) addNode(join node.Join) nodeSpec {
	self, err := os.Executable()
	c.check(err)
	id, ports := len(c.nodes)+1, harness.Ports(c.t, 4)
	c.Reserve(id)
	join.EtcdClientPort, join.EtcdPeerPort = ports[0], ports[1]
	spec := nodeSpec{
		ID: int32(id), Dir: c.DataDir(id), Store: c.store, Join: join,
		Kafka: c.Kafka[id-1], HTTP: c.HTTP[id-1], Peer: c.Peer[id-1], Gateway: loopback(ports[2]), Control: loopback(ports[3]),
	}
	c.Nodes = append(c.Nodes, c.NewProcess(fmt.Sprint("node ", id), self))
	c.nodes = append(c.nodes, &process{c.Node(id), spec})
	c.Restart(id)
	return spec
}

func (c *cluster) launch(id int) {
	p := c.nodes[id-1]
	p.spec.Ahead = c.ahead
	spec, err := json.Marshal(p.spec)
	c.check(err)
	p.Env = child.Environ(specVariable+"="+string(spec), "GOMAXPROCS=1")
	p.MustStart()
}

func (c *cluster) restart(p *process, sig syscall.Signal) {
	c.awaitEtcdVoters()
	p.MustSignal(sig)
	<-p.Done()
	c.Restart(int(p.spec.ID))
	c.restarts++
}

func (c *cluster) setClock(p *process) {
	c.await(p.Name+" to respond", func(ctx context.Context) error {
		p.MustRun()
		return c.request(ctx, profile.Profile{}, "http://"+p.spec.Control+"/clock", c.ahead, nil)
	})
}

// request sends a GET, or a POST if in is not nil. Without out it reads no response body, which
// ends the connection and also suits a stream.
func (c *cluster) request(ctx context.Context, as profile.Profile, url string, in, out any) (err error) {
	method, body := http.MethodGet, []byte(nil)
	if in != nil {
		method = http.MethodPost
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	req.SetBasicAuth(as.User, as.Password)
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		text, err := io.ReadAll(resp.Body)
		return errors.Join(fmt.Errorf("%s: %s: %s", url, resp.Status, text), err)
	}
	if out == nil {
		return nil
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

func connect(as profile.Profile, addr string, opts ...kgo.Opt) (*kgo.Client, error) {
	return as.Kafka(dial.TCP(attemptTimeout), append(opts, kgo.SeedBrokers(addr), kgo.MetadataMinAge(retryPause),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }))...)
}

// connectAdmin returns a client that the caller closes.
func (c *cluster) connectAdmin() *kadm.Client {
	client, err := connect(c.admin, c.nodes[0].spec.Kafka)
	c.check(err)
	return kadm.NewClient(client)
}

const (
	retryPause     = 25 * time.Millisecond
	attemptTimeout = 20 * time.Second
	retryTimeout   = 2 * time.Minute
)

// retry repeats an attempt until it succeeds. Unlike testwait.For, any goroutine may call it.
func retry(ctx context.Context, what string, attempt func(context.Context) error) error {
	err := testwait.Wait{Limit: retryTimeout, Costly: true}.Poll(ctx, func() error {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		return attempt(limited)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func (c *cluster) await(what string, cond func(context.Context) error) {
	c.t.Helper()
	c.check(retry(c.t.Context(), "wait for "+what, cond))
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// ignore drops the error with which a repeated request learns that an earlier attempt succeeded.
func ignore(harmless, err error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
