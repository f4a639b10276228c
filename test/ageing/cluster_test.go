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

	"github.com/raftsman/raftsman/internal/dial"
	"github.com/raftsman/raftsman/internal/pki/enroll"
	"github.com/raftsman/raftsman/internal/profile"
	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/pkg/node"
	"github.com/raftsman/raftsman/pkg/raftsmantest"
)

// cluster is three secured nodes with embedded etcd, each in its own process.
type cluster struct {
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
	child.Process
	spec nodeSpec
}

func startCluster(t *testing.T) *cluster {
	transport := &http.Transport{MaxIdleConnsPerHost: roundsAtOnce}
	c := &cluster{t: t, store: t.TempDir(), http: &http.Client{Transport: transport}}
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
	ports, err := freeport.Find(7)
	c.check(err)
	self, err := os.Executable()
	c.check(err)
	join.EtcdClientPort, join.EtcdPeerPort = ports[5], ports[6]
	id, dir := int32(len(c.nodes)+1), c.t.TempDir()
	p := &process{
		child.Process{Name: fmt.Sprint("node ", id), Args: []string{self}, Log: filepath.Join(dir, "log")},
		nodeSpec{
			ID: id, Dir: filepath.Join(dir, "data"), Store: c.store, Join: join, Kafka: loopback(ports[0]), Gateway: loopback(ports[1]),
			HTTP: loopback(ports[2]), Peer: loopback(ports[3]), Control: loopback(ports[4]),
		},
	}
	c.nodes = append(c.nodes, p)
	c.t.Cleanup(func() {
		if p.Kill(); c.t.Failed() {
			c.t.Logf("the log of %s ends with:\n%s", p.Name, p.Tail(3000))
		}
	})
	c.start(p)
	return p.spec
}

// start returns when the node is ready.
func (c *cluster) start(p *process) {
	p.spec.Ahead = c.ahead
	spec, err := json.Marshal(p.spec)
	c.check(err)
	p.Env = child.Environ(specVariable+"="+string(spec), "GOMAXPROCS=1")
	c.check(p.Start())
	c.setClock(p)
}

func (c *cluster) restart(p *process, sig syscall.Signal) {
	c.awaitEtcdVoters()
	c.check(p.Signal(sig))
	<-p.Done()
	c.start(p)
	c.restarts++
}

func (c *cluster) setClock(p *process) {
	c.await(p.Name+" to respond", func(ctx context.Context) error {
		c.check(p.Err())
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
	for began := time.Now(); ; {
		limited, cancel := context.WithTimeout(ctx, attemptTimeout)
		err := attempt(limited)
		cancel()
		if err == nil {
			return nil
		}
		if time.Since(began) > retryTimeout {
			return fmt.Errorf("%s: %w", what, err)
		}
		<-time.After(retryPause + time.Since(began)/10)
	}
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
