package etcdclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/status"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/metricset"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Target says where etcd is and how to authenticate. Its fields are those of node.Etcd.
type Target struct {
	Endpoints                             []string
	CACert, Cert, Key, User, PasswordFile string
	Prefix                                string
	Members                               func() []string
	DiscoverySRV                          string
	Dial                                  func(ctx context.Context, addr string) (net.Conn, error)
	FollowMembers                         bool
}

// Options configure a node's client.
type Options struct {
	Target
	// DialOptions replace how the client connects, Target.Dial included.
	DialOptions []grpc.DialOption
	SessionTTL  time.Duration
	FS          vfs.FS
	DataDir     string // keeps the endpoints that DNS or etcd named last
	Registerer  prometheus.Registerer
	Logger      *slog.Logger
	Board       *jobs.Board
	Now         func() time.Time
}

// Client is a node's client of etcd, which follows changes of etcd's endpoints.
type Client struct {
	*clientv3.Client
	opts    Options
	policy  *policy
	stale   bool                     // DNS did not answer at the start
	removed atomic.Pointer[[]string] // endpoints at which etcd has no member any more
	listed  []string                 // URLs that etcd has named as members; belongs to compareMembers
}

// Open makes a node's client. etcd need not answer.
func Open(ctx context.Context, opts Options) (*Client, error) {
	c := &Client{opts: opts, policy: &policy{log: opts.Logger, keepNames: opts.Dial != nil}}
	observe, err := c.observeEtcd()
	if err != nil {
		return nil, err
	}
	e := opts.Target
	if e.DiscoverySRV != "" {
		var current bool
		if e.Endpoints, current, err = c.findEtcd(ctx); err != nil {
			return nil, fmt.Errorf("etcd: %w", err)
		}
		e.DiscoverySRV, c.stale = "", !current
	} else if e.FollowMembers {
		kept, err := c.keptEndpoints()
		if err != nil {
			opts.Logger.Warn("cannot read etcd's last known members; using only --etcd-endpoints", "err", err)
		}
		given := e.Endpoints
		if e.Endpoints = joinEndpoints(given, kept); len(kept) > 0 { // each that only one side has was a member once
			c.listed = slices.DeleteFunc(slices.Clone(e.Endpoints), func(url string) bool { return hasEndpoint(given, url) && hasEndpoint(kept, url) })
		}
	}
	if opts.DialOptions != nil {
		e.Dial, e.CACert, e.Cert, e.Key = nil, "", "", ""
	}
	if c.Client, err = newClient(e, opts.SessionTTL, c.policy, c.handshakes(), append(opts.DialOptions, grpc.WithChainUnaryInterceptor(observe))...); err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	c.warnOfCertificate()
	return c, nil
}

// FollowEndpoints keeps the endpoints current until ctx ends.
func (c *Client) FollowEndpoints(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if c.opts.Members != nil {
		wg.Go(func() { c.followMembers(ctx) })
	} else {
		wg.Go(func() { c.compareMembers(ctx) })
	}
	if c.stale {
		c.findEtcdLater(ctx)
	}
}

// Dial makes a client of etcd. etcd need not answer. ttl is how long a lease
// lives whose renewal the client is to be in time for.
func Dial(e Target, ttl time.Duration) (*clientv3.Client, error) {
	client, err := newClient(e, ttl, &policy{keepNames: e.Dial != nil}, func(error) {})
	if err != nil {
		return nil, fmt.Errorf("etcd: %w", err)
	}
	return client, nil
}

// followEvery is how often Etcd.Members is looked at.
const followEvery = time.Second

// followMembers keeps the client's endpoints to Etcd.Members.
func (c *Client) followMembers(ctx context.Context) {
	look := time.NewTicker(followEvery)
	defer look.Stop()
	for {
		if now := c.opts.Members(); len(now) > 0 && !slices.Equal(now, c.Client.Endpoints()) {
			c.Client.SetEndpoints(now...)
		}
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
	}
}

// newClient makes a client. failed is told of TLS that fails, and of nil when it
// went well.
func newClient(e Target, ttl time.Duration, p *policy, failed func(error), more ...grpc.DialOption) (*clientv3.Client, error) {
	endpoints := e.Endpoints
	if e.DiscoverySRV != "" {
		var err error
		if endpoints, err = lookUpEtcd(context.Background(), e.DiscoverySRV); err != nil {
			return nil, err
		}
	}
	tlsConfig, user, password, err := e.credentials()
	if err != nil {
		return nil, err
	}
	// Without a keep-alive time of its own the client takes half a minute to
	// notice a dead endpoint, longer than a lease lasts.
	alive := ttl / 3
	p.probeEvery = probeInterval(ttl)
	connectTimeout := 3 * time.Second
	if p.keepNames && slices.ContainsFunc(endpoints, hasName) {
		connectTimeout += dial.LookupAllowance // otherwise the balancer has looked them up
	}
	options := []grpc.DialOption{
		// gRPC's own backoff grows to two minutes: too long after an outage.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: connectTimeout,
		}),
	}
	options = append(options, more...)
	if e.Dial != nil {
		options = append(options, grpc.WithContextDialer(e.Dial))
	}
	var client *clientv3.Client
	if user != "" {
		options = append(options, authenticateLater(), authenticateWithoutToken(func() (*clientv3.Client, error) {
			anonymous := e
			anonymous.Endpoints, anonymous.DiscoverySRV, anonymous.User, anonymous.PasswordFile = client.Endpoints(), "", "", ""
			return newClient(anonymous, ttl, &policy{keepNames: p.keepNames}, failed)
		}))
	}
	if tlsConfig != nil && len(endpoints) > 0 && strings.HasPrefix(endpoints[0], "https://") {
		options = append(options, grpc.WithTransportCredentials(newTellingTLS(tlsConfig, failed)))
	}
	client, err = p.newClient(clientv3.Config{
		Endpoints: endpoints, TLS: tlsConfig, Username: user, Password: password,
		DialTimeout: 3 * time.Second, DialKeepAliveTime: alive, DialKeepAliveTimeout: alive,
		Logger: zap.NewNop(), DialOptions: options,
	})
	return client, err
}

func hasName(endpoint string) bool {
	return dial.IsName(strings.TrimPrefix(strings.TrimPrefix(endpoint, "http://"), "https://"))
}

// CheckFiles reads the certificates and the password as Dial does, but does not connect.
func (e Target) CheckFiles() error {
	_, _, _, err := e.credentials()
	return err
}

func (e Target) credentials() (cfg *tls.Config, user, password string, err error) {
	if e.CACert != "" || e.Cert != "" {
		if cfg, err = e.tlsConfig(); err != nil {
			return nil, "", "", fmt.Errorf("TLS (--etcd-cacert, --etcd-cert, --etcd-key): %w", err)
		}
	}
	user, password, _ = strings.Cut(e.User, ":")
	if e.PasswordFile != "" {
		if password, err = textio.ReadSecret(e.PasswordFile); err != nil {
			return nil, "", "", fmt.Errorf("--etcd-password-file: %w", err)
		}
	}
	return cfg, user, password, nil
}

// tlsConfig reads the CAs once, and the client certificate for each connection.
func (e Target) tlsConfig() (*tls.Config, error) {
	cfg := new(tls.Config)
	if (e.Cert == "") != (e.Key == "") {
		return nil, errors.New("give the certificate and its key together")
	}
	var err error
	if e.Cert != "" {
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := pki.ReadFile(e.Cert).KeyPair(pki.ReadFile(e.Key))
			return &pair, err
		}
		_, err = cfg.GetClientCertificate(nil)
	}
	if err != nil || e.CACert == "" {
		return cfg, err
	}
	cfg.RootCAs, err = pki.ReadPool(e.CACert)
	return cfg, err
}

// observeEtcd makes metrics of the requests to etcd.
func (c *Client) observeEtcd() (grpc.UnaryClientInterceptor, error) {
	seconds := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "raftsman_etcd_request_seconds", Help: "Requests to etcd, by operation; each attempt counts.",
		Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14)}, []string{"op"})
	failed := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "raftsman_etcd_request_failures_total", Help: "Attempts of requests to etcd that failed, by operation and gRPC code."}, []string{"op", "code"})
	if err := metricset.Register(c.opts.Registerer, seconds, failed); err != nil {
		return nil, err
	}
	return func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		began, op := time.Now(), path.Base(method)
		err := invoke(ctx, method, req, reply, cc, opts...)
		seconds.WithLabelValues(op).Observe(time.Since(began).Seconds())
		if err != nil && !errors.Is(err, context.Canceled) {
			failed.WithLabelValues(op, status.Code(err).String()).Inc()
		}
		return err
	}, nil
}
