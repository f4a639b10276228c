package proxy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/tracing"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/model/hostlimit"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/quota"
)

// NodeID is the number under which a gateway shows itself. No node has it: theirs
// begin at 1. All gateways have the same, so that clients can be moved from one to
// another behind their backs.
const NodeID int32 = 0

// Options of a gateway. Listeners, Seeds and Logger are needed.
type Options struct {
	Listeners []kafka.Listener // Advertised is what clients are told
	// Seeds are Kafka addresses of nodes, HOST:PORT. It is asked while no node can
	// be reached.
	Seeds func(context.Context) ([]string, error)
	// ClusterID is the cluster to serve. Default: that of the first node that answers.
	ClusterID string
	// Home names the node that what any node can answer is asked of, if it is
	// there; 0 for none. Default: none.
	Home func() int32
	// Dial connects to a node. Default: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Authenticator logs clients in; nil: all are anonymous. Nodes are told who each client is
	// wherever Dial connects with TLS.
	Authenticator access.Authenticator
	// Quotas limit new connections; nil: none. With Relay the nodes do that.
	Quotas *quota.Limiter
	// HTTPAddr and Clients are as in kafka.Options.
	HTTPAddr string
	Clients  *fair.Table
	// MaxPerHost is as in kafka.Options. Default: what is set for all nodes, which the gateway asks them for.
	MaxPerHost func(netip.Addr) int
	// Relay has the nodes log clients in, for a gateway that has no Authenticator of its own.
	Relay      bool
	Logger     *slog.Logger
	Board      *jobs.Board
	Limits     kafka.Limits
	Registerer prometheus.Registerer // may be nil
	Tracer     *tracing.Tracer       // of Produce requests; nil: none
	Now        func() time.Time      // for the expiry of cached routes; default time.Now
}

// Gateway is the only broker that its clients see.
type Gateway struct {
	opts    Options
	log     *slog.Logger
	server  *kafka.Server
	view    *view
	answers *answers
	metrics *metrics
	hosts   hostlimit.Limits // unless the options have MaxPerHost

	ctx    context.Context // of what runs in the background; ends with Close
	cancel context.CancelFunc

	mu       sync.Mutex
	closing  bool
	sessions map[*session]struct{}
	wg       sync.WaitGroup
}

// New makes a gateway; it does nothing before Run.
func New(opts Options) (*Gateway, error) {
	if opts.Seeds == nil || opts.Logger == nil {
		return nil, errors.New("kafka gateway needs seeds and a logger")
	}
	if opts.Home == nil {
		opts.Home = func() int32 { return 0 }
	}
	if opts.Clients == nil {
		opts.Clients = fair.NewTable()
	}
	if opts.Dial == nil {
		opts.Dial = dial.TCP(0)
	}
	opts.Dial = dial.WarnOfDNS(opts.Dial, opts.Logger)
	g := &Gateway{opts: opts, log: opts.Logger, sessions: make(map[*session]struct{})}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.view = newView(g)
	g.view.cluster = opts.ClusterID
	if opts.Now != nil {
		g.view.now = opts.Now
	}
	var err error
	if g.metrics, err = newMetrics(g, opts.Registerer); err != nil {
		return nil, err
	}
	if opts.Relay {
		g.opts.Authenticator = relay{g}
	}
	maxPerHost := opts.MaxPerHost
	if maxPerHost == nil {
		maxPerHost = g.hosts.Max
	}
	g.server, err = kafka.New(kafka.Options{
		MaxPerHost:    maxPerHost,
		Authenticator: g.opts.Authenticator, Quotas: opts.Quotas, HTTPAddr: opts.HTTPAddr, Clients: opts.Clients,
		Listeners: opts.Listeners, Forward: g, Logger: opts.Logger, Board: opts.Board, Limits: opts.Limits,
		Registerer: opts.Registerer, MetricPrefix: "raftsman_kafka_gateway_",
	})
	if err != nil {
		return nil, err
	}
	g.answers = &answers{memory: g.server.Responses()}
	return g, nil
}

// Run serves until ctx ends, or a listener fails, and closes the gateway.
func (g *Gateway) Run(ctx context.Context) error {
	g.background(g.view.seek)
	g.background(g.followQuotas)
	if g.opts.MaxPerHost == nil {
		g.background(g.followHostLimits)
	}
	served := make(chan error, 1)
	go func() { served <- g.server.Serve() }()
	var err error
	select {
	case <-ctx.Done():
		err = g.Close()
		return errors.Join(err, <-served)
	case err = <-served:
		return errors.Join(err, g.Close())
	}
}

// Close answers what is pending for a while, ends all connections and waits.
func (g *Gateway) Close() error {
	err := g.server.Close() // sessions too
	g.mu.Lock()
	g.closing = true
	g.mu.Unlock()
	g.cancel() // of the gateway's own links too
	g.wg.Wait()
	return err
}

// Ready says why clients can't be served, or nil.
func (g *Gateway) Ready() error {
	if _, ok := g.view.home(); ok {
		return nil
	}
	g.view.mu.Lock()
	defer g.view.mu.Unlock()
	if v := g.view; v.foreign != "" {
		return fmt.Errorf("no node of cluster %s can be reached, only some of cluster %s: if the cluster was re-created, restart the gateway", v.cluster, v.foreign)
	}
	return fmt.Errorf("no node can be reached, %d are known", len(g.view.members))
}

// background runs f in a goroutine that Close waits for; false when it is closed.
func (g *Gateway) background(f func(context.Context)) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closing {
		return false
	}
	g.wg.Go(func() { f(g.ctx) })
	return true
}

// Range implements kafka.Forwarder.
func (g *Gateway) Range(key, least, most int16) (int16, int16, bool) {
	return g.view.versions(key, least, most)
}

// Identity implements kafka.Forwarder.
func (g *Gateway) Identity(ctx context.Context) (string, int32) {
	if g.view.clusterID() == "" {
		ctx, cancel := context.WithTimeout(ctx, homeLimit)
		defer cancel()
		_, _ = g.view.awaitHome(ctx) // without a node the id stays empty
	}
	return g.view.clusterID(), NodeID
}

// Features implements kafka.Forwarder.
func (g *Gateway) Features() kafka.Features { return g.view.features() }

// Open implements kafka.Forwarder.
func (g *Gateway) Open(c kafka.ForwardClient) kafka.ForwardSession {
	s := newSession(g, c)
	g.mu.Lock()
	g.sessions[s] = struct{}{}
	g.mu.Unlock()
	return s
}

// cut ends the connections of all clients to a node that is lost.
func (g *Gateway) cut(node int32) {
	g.mu.Lock()
	sessions := make([]*session, 0, len(g.sessions))
	for s := range g.sessions {
		sessions = append(sessions, s)
	}
	g.mu.Unlock()
	for _, s := range sessions {
		s.cut(node)
	}
}

// ask sends a request to a node and waits for the answer, until ctx ends. Only
// APIs whose answers can be decoded may be asked.
func (g *Gateway) ask(ctx context.Context, l *link, req kmsg.Request, clientID string) (kmsg.Response, error) {
	type answer struct {
		resp kmsg.Response
		err  error
	}
	ch := make(chan answer, 1)
	f := newFlight(req, clientID)
	f.deadline, _ = ctx.Deadline()
	f.done = func(body []byte, release func(), _ bool, err error) {
		var resp kmsg.Response
		if err == nil {
			resp, err = decode(req, body)
			release()
		}
		ch <- answer{resp, err}
	}
	if err := l.send(f); err != nil {
		return nil, err
	}
	select {
	case a := <-ch:
		return a.resp, a.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// decode decodes an answer so that nothing of it aliases its body.
func decode(req kmsg.Request, body []byte) (kmsg.Response, error) {
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	return resp, kafka.DecodeResponse(resp, bytes.Clone(body)) // any response may have tagged fields
}

// newFlight encodes a request whose answer comes with done. A link refuses to send one that kmsg cannot encode.
func newFlight(req kmsg.Request, clientID string) *flight {
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 0)
	key := kmsg.Key(req.Key())
	return &flight{
		frame:    [][]byte{frame},
		flexible: req.IsFlexible() && key != kmsg.ApiVersions,
		records:  key == kmsg.Fetch || key == kmsg.ShareFetch,
	}
}

// address splits what clients are told.
func address(advertised string) (host string, port int32) {
	h, p, err := net.SplitHostPort(advertised)
	n, perr := strconv.ParseUint(p, 10, 16)
	if err != nil || perr != nil {
		return advertised, 0
	}
	return h, int32(n)
}
