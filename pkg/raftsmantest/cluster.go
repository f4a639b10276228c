// Package raftsmantest runs a real raftsman cluster inside a Go test, for any Kafka client:
//
//	brokers := raftsmantest.Start(t).Brokers()
//
// Each cluster has its own ports, directory and etcd, so tests may run in parallel. It reads no
// settings from the environment. A method that takes a [testing.TB] fails that test on an error, so
// subtests can share a cluster. All methods are safe for concurrent use.
//
// Importing the package lowers the size of etcd's log files from 64 MB to 512 KiB. That also applies
// to any other etcd server in the test binary, because etcd has only one such setting in a process.
package raftsmantest

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.etcd.io/etcd/server/v3/storage/wal"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/localcluster"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/pkg/node"
)

// Setting this any later would race with the etcd servers that already run.
func init() { wal.SegmentSizeBytes = 512 << 10 }

// timeout bounds each wait. It is long enough for an overloaded machine.
const timeout = 2 * time.Minute

// Cluster is a running cluster. Its nodes have the broker ids 1, 2 and so on.
type Cluster struct {
	dir     string
	admin   profile.Profile // zero without security
	tls     *tls.Config
	network *network

	mu     sync.Mutex // held while nodes start, stop or are waited for
	local  *localcluster.Cluster
	closed bool
}

// Start runs a cluster until the test and its subtests have ended, and then removes its data. If
// the test fails, its output gets the end of the nodes' log.
//
// Without options the cluster has one node and no security, and creates topics on demand.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	s := settings{nodes: 1}
	for _, o := range options {
		if o.apply != nil {
			check(t, o.apply(&s))
		}
	}
	dir, err := filepath.Abs(t.TempDir())
	check(t, err)
	c, log := &Cluster{dir: dir, network: newNetwork()}, new(logTail)
	t.Cleanup(func() {
		t.Helper()
		lines := log.String() // without the noise of the shutdown
		if err := c.close(); err != nil {
			t.Errorf("raftsmantest: %v", err)
		}
		if t.Failed() && lines != "" {
			t.Logf("raftsmantest: the end of the nodes' log:\n%s", lines)
		}
	})
	check(t, c.start(&s, slog.New(slog.NewTextHandler(log, nil))))
	return c
}

func (c *Cluster) start(s *settings, log *slog.Logger) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c.local, err = localcluster.Start(ctx, localcluster.Options{
		Dir: c.dir, Nodes: s.nodes, Host: "127.0.0.1", Disposable: true, Config: s.defaults(log),
		Configure: func(cfg *node.Config) error {
			if err := s.configure(cfg); err != nil {
				return err
			}
			c.network.attach(cfg)
			return nil
		},
	})
	if err != nil {
		return err
	}
	if c.local.Secured {
		if c.admin, err = profile.Read(c.local.ProfileFile); err != nil {
			return err
		}
		if c.tls, err = c.admin.TLSConfig(); err != nil {
			return err
		}
	}
	return c.createTopics(ctx, s.topics)
}

func (c *Cluster) close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed = true; c.local == nil {
		return nil
	}
	for i := range c.local.Nodes { // a node that stops without etcd waits seconds for it
		c.network.setDisconnected(i+1, false)
	}
	return c.local.Close()
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("raftsmantest: %v", err)
	}
}

// Brokers returns each node's Kafka address as HOST:PORT, in the order of their ids. The addresses
// never change.
func (c *Cluster) Brokers() []string { return c.local.Brokers() }

// BootstrapServers returns the Brokers separated by commas, for bootstrap.servers.
func (c *Cluster) BootstrapServers() string { return strings.Join(c.Brokers(), ",") }

// URLs returns the base URL of each node's HTTP API and console, in the order of their ids.
func (c *Cluster) URLs() (urls []string) {
	for _, n := range c.local.Nodes {
		urls = append(urls, c.local.URL(n.HTTP.Client()))
	}
	return urls
}

// SchemaRegistryURL returns the URL of the built-in schema registry on the first node, for schema.registry.url.
// With security it needs CAFile and Login.
func (c *Cluster) SchemaRegistryURL() string { return c.URLs()[0] + schema.RegistryPath }

// Dir returns the directory with the cluster's data. With security its subdirectory "client" has
// the administrator's settings for other programs: librdkafka.conf, java.properties and profile.yaml.
func (c *Cluster) Dir() string { return c.dir }

// TLSConfig returns a new configuration that trusts the cluster's CA, or nil without security.
func (c *Cluster) TLSConfig() *tls.Config { return c.tls.Clone() }

// CAFile returns the name of a PEM file with the cluster's CA, or "" without security.
func (c *Cluster) CAFile() string { return c.admin.CA }

// Login returns a superuser's credentials for SCRAM-SHA-512, PLAIN and HTTP's basic
// authentication. They are empty without security.
func (c *Cluster) Login() (user, password string) { return c.admin.User, c.admin.Password }

// Client returns a franz-go client that is closed when the test ends. It creates topics on demand.
// With security it uses TLS, and Login unless the options have [kgo.SASL].
func (c *Cluster) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	var client *kgo.Client
	check(t, c.whileOpen(func(context.Context) (err error) {
		defaults := []kgo.Opt{kgo.WithContext(ctx), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(100 * time.Millisecond)}
		if kgo.ValidateOpts(append([]kgo.Opt{kgo.Dialer(new(net.Dialer).DialContext)}, options...)...) != nil {
			defaults = append(defaults, kgo.Dialer(nil)) // franz-go refuses a dialer together with kgo.DialTLSConfig
		}
		client, err = c.connect(c.Brokers(), append(defaults, options...)...)
		return err
	}))
	t.Cleanup(func() {
		giveUp := time.AfterFunc(2*time.Second, cancel) // it cannot leave a group whose nodes are stopped
		defer giveUp.Stop()
		client.CloseAllowingRebalance()
	})
	return client
}

func (c *Cluster) connect(brokers []string, options ...kgo.Opt) (*kgo.Client, error) {
	return c.admin.Kafka(dial.TCP(timeout), append([]kgo.Opt{kgo.SeedBrokers(brokers...)}, options...)...)
}
