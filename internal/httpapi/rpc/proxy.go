package rpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/guard"
)

const (
	lookEvery    = time.Second // at all nodes
	lookLimit    = 2 * time.Second
	lastResort   = 5 * time.Second  // after a node was ready, for when no other is
	forgetNode   = 15 * time.Minute // that nobody names any more
	maxClusterJS = 64 << 20
	// fetchGrace is how long a Fetch may go on after a stop. It is shorter than what the server gives requests.
	fetchGrace = time.Second
)

// ProxyOptions are those of a Proxy. Seeds and Logger are needed.
type ProxyOptions struct {
	// Seeds are HTTP addresses of nodes, HOST:PORT; the others are found through them.
	Seeds func(context.Context) ([]string, error)
	// Dial connects to a node, with the gateway's certificate if it has one. Default: TCP.
	Dial dial.Func
	// Amend may change a node's response before it is passed on. It may be nil.
	Amend func(*http.Response) error
	// Anonymous says that the gateway serves callers without credentials.
	Anonymous bool
	// Unsecured says that the gateway has no certificate. Its refusals then name the largest owner.
	Unsecured bool
	// Clients makes the pools. Default: a table of its own.
	Clients *fair.Table
	Limits  Limits
	Logger  *slog.Logger
}

// Proxy sends HTTP requests on to nodes that are ready, one after the other. If none is, it uses those that respond.
type Proxy struct {
	opts      ProxyOptions
	transport *http.Transport
	proxy     *httputil.ReverseProxy
	admission *admission
	turn      atomic.Uint32
	cluster   atomic.Pointer[[]byte] // the last /cluster.json

	stopped context.Context // ends fetchGrace after Run
	stop    context.CancelFunc

	mu    sync.Mutex
	nodes map[string]*target // by address
}

// target is a node.
type target struct {
	up       bool
	unready  bool      // it responds, but is the last choice
	failed   bool      // it did not respond to the last probe
	minority bool      // it is used only if no other node is ready, and then even if it is not
	fit      bool      // neither about to go nor slow
	wasUp    time.Time // at a probe
	named    time.Time // last by a seed or a node
	barred   time.Time // until then it is asked last
}

// NewProxy makes a proxy; it knows no node before Run.
func NewProxy(opts ProxyOptions) (*Proxy, error) {
	if opts.Seeds == nil || opts.Logger == nil {
		return nil, errors.New("HTTP proxy needs seeds and a logger")
	}
	if opts.Dial == nil {
		opts.Dial = dial.TCP(peerDial)
	}
	opts.Dial = dial.WarnOfDNS(opts.Dial, opts.Logger)
	if opts.Clients == nil {
		opts.Clients = fair.NewTable()
	}
	opts.Limits.setDefaults()
	p := &Proxy{opts: opts, transport: newTransport(opts.Dial), nodes: make(map[string]*target)}
	p.stopped, p.stop = context.WithCancel(context.Background())
	p.transport.ResponseHeaderTimeout = writeSlack + callTimeout
	p.admission = newAdmission(opts.Limits, opts.Clients, func() string { return "" })
	p.admission.seesOwners = func(context.Context) bool { return opts.Unsecured }
	p.proxy = &httputil.ReverseProxy{
		Rewrite:       p.rewrite,
		Transport:     p,
		FlushInterval: -1, // streams
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			e := refuse(connect.CodeUnavailable, "%v", err)
			var known *connect.Error
			if errors.As(err, &known) {
				e = known
			} else if owner.Interruption(r.Context()) != nil {
				e = gaveWayOnTheWay(r)
			} else if p.stopped.Err() != nil && readOnly(r) {
				e = refuse(connect.CodeUnavailable, "the gateway is stopping: retry")
			}
			p.admission.refuse(w, r, e)
		},
		ModifyResponse: opts.Amend,
		ErrorLog:       slog.NewLogLogger(opts.Logger.Handler(), slog.LevelDebug),
	}
	return p, nil
}

// writeSlack is what a node may take longer than its own limit.
const writeSlack = 5 * time.Second

const consoleAPI = "/api/dashboard/"

// ProxyPaths are what a proxy has: the services, the console, and what nodes tell operators.
func ProxyPaths() []string {
	return append(Paths(), "/health.json", "/nodes", "/nodes/", "/partitions", "/shards", "/ops", "/ops/", "/rebalance", "/cluster/resize/", "/mirrors", "/mirrors/", "/whoami",
		"/clients", "/clients/disconnect",
		schema.RegistryPath, schema.RegistryPath+"/", "/{$}", "/ui/", consoleAPI)
}

// Handler sends on what is asked below ProxyPaths.
func (p *Proxy) Handler() http.Handler {
	return p.admission.wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if hops(r.Header) >= maxHops {
			p.admission.refuse(w, r, refuse(connect.CodeUnavailable, "the request has passed %d nodes already", hops(r.Header)))
			return
		}
		f := &forward{again: readOnly(r) || forRegistry(r) && r.Method != http.MethodDelete}
		if !strings.HasSuffix(r.URL.Path, "/ServerReflectionInfo") { // which goes back and forth
			body, err := io.ReadAll(r.Body)
			if gave, ok := errors.AsType[*connect.Error](err); ok {
				p.admission.refuse(w, r, gave)
				return
			}
			if err != nil {
				p.admission.refuse(w, r, refuse(connect.CodeResourceExhausted, "the request can't be read, or has more than %d bytes (--http-max-request-bytes)", p.opts.Limits.MaxRequestBytes))
				return
			}
			f.body = body
			f.whole = true
			r.Body = io.NopCloser(bytes.NewReader(body))
		} else if r.ProtoMajor == 2 {
			f.open = r.Body
		}
		ctx, cancel := context.WithCancel(context.WithValue(r.Context(), forwardKey{}, f))
		defer cancel()
		if r.URL.Path == raftsmanv1connect.RecordServiceFetchProcedure {
			owner.Of(ctx).Waits()
			defer context.AfterFunc(p.stopped, cancel)()
		}
		p.proxy.ServeHTTP(w, r.WithContext(ctx))
	}))
}

// gaveWayOnTheWay is the error for a request that was interrupted, and may have reached a node.
func gaveWayOnTheWay(r *http.Request) *connect.Error {
	if readOnly(r) {
		return gaveWay(r.Context())
	}
	return withWritten(r, gaveWayInDoubt(r.Context()), "unknown")
}

// forward is a request on its way.
type forward struct {
	body  []byte
	whole bool // body is all of it
	again bool // it changes nothing: it may be sent twice

	open io.Closer // the body that the client is still sending; may be nil
}

// earlyAnswer is a node's answer to a request that has not ended. Closing it waits until the
// transport stops reading the request, which a refused client may never end.
type earlyAnswer struct {
	io.ReadCloser
	request io.Closer
}

func (a earlyAnswer) Close() error { return errors.Join(a.request.Close(), a.ReadCloser.Close()) }

type forwardKey struct{}

func (p *Proxy) rewrite(r *httputil.ProxyRequest) {
	r.SetXForwarded()
	r.Out.URL.Scheme = "http"
	access.PassOrigin(r.In, r.Out.Header, p.opts.Anonymous)
	owner.Pass(r.In.Context(), r.Out.Header)
	r.Out.Header.Set(HeaderHops, strconv.Itoa(hops(r.In.Header)+1))
	if strings.HasPrefix(r.In.URL.Path, "/raftsman.v1.") { // the guard has looked; other paths refuse pages
		for _, name := range []string{"Origin", "Sec-Fetch-Site", "Sec-Fetch-Mode", "Sec-Fetch-Dest"} {
			r.Out.Header.Del(name)
		}
	}
	if strings.HasPrefix(r.In.URL.Path, consoleAPI) && guard.CrossSite(r.In) == nil { // the node would compare it with its own address
		r.Out.Header.Del("Origin")
	}
}

// RoundTrip implements http.RoundTripper: it asks nodes until one answers, as long as
// it is sure that none has been told to change something.
func (p *Proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	f, _ := r.Context().Value(forwardKey{}).(*forward)
	var tried []string
	last := errors.New("no node is ready, or none is known: name some with --http-nodes, or etcd")
	for {
		addr := p.choose(tried, forConsole(r))
		if addr == "" {
			return nil, refuse(connect.CodeUnavailable, "%w; retry", last)
		}
		tried = append(tried, addr)
		sent := new(atomic.Bool)
		ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { sent.Store(true) }})
		out := r.Clone(ctx)
		out.URL.Host, out.Host = addr, addr
		if f.whole {
			out.Body, out.ContentLength = io.NopCloser(bytes.NewReader(f.body)), int64(len(f.body))
		}
		resp, err := p.transport.RoundTrip(out)
		switch {
		case err == nil:
			if f.open != nil {
				resp.Body = earlyAnswer{resp.Body, f.open}
			}
			return resp, nil
		case r.Context().Err() != nil:
			return nil, r.Context().Err()
		}
		p.bar(addr)
		last = fmt.Errorf("node at %s: %w", addr, err)
		if sent.Load() && !(f.again && f.whole) {
			return nil, refuse(connect.CodeUnavailable, "the connection to the node at %s broke, and the outcome is unknown: %w", addr, err)
		}
	}
}

// forConsole reports whether a request is the console's. They all go to one node, because the page's files and
// data must be of one version.
func forConsole(r *http.Request) bool {
	return r.URL.Path == "/" || strings.HasPrefix(r.URL.Path, "/ui/") || strings.HasPrefix(r.URL.Path, consoleAPI)
}

// readOnly says whether a request changes nothing.
func readOnly(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead || reads[r.URL.Path]
}

// reads are the procedures that change nothing.
var reads = func() map[string]bool {
	all := make(map[string]bool)
	for _, f := range []protoreflect.FileDescriptor{v1.File_raftsman_v1_records_proto, v1.File_raftsman_v1_topics_proto, v1.File_raftsman_v1_groups_proto, v1.File_raftsman_v1_cluster_proto} {
		for i := range f.Services().Len() {
			s := f.Services().Get(i)
			for j := range s.Methods().Len() {
				m := s.Methods().Get(j)
				if o, ok := m.Options().(*descriptorpb.MethodOptions); ok && o.GetIdempotencyLevel() == descriptorpb.MethodOptions_NO_SIDE_EFFECTS || m.IsStreamingServer() {
					all[fmt.Sprintf("/%s/%s", s.FullName(), m.Name())] = true
				}
			}
		}
	}
	return all
}()

// choose picks a node that has not been tried: "" is none. A fault that makes all nodes unready must not
// keep out the commands that diagnose and repair it, nor a flood that delays one probe everybody else.
func (p *Proxy) choose(tried []string, first bool) string {
	if addr := p.chooseReady(tried, first); addr != "" || p.Ready() == nil {
		return addr
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, addr := range slices.Sorted(maps.Keys(p.nodes)) {
		t := p.nodes[addr]
		mayRespond := t.unready || time.Since(t.wasUp) < lastResort
		if mayRespond && !slices.Contains(tried, addr) {
			return addr
		}
	}
	return ""
}

// chooseReady is choose among the nodes that are ready or in a minority. It takes them in turn, or the first.
func (p *Proxy) chooseReady(tried []string, first bool) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var good, poor, minority []string
	now := time.Now()
	for _, addr := range slices.Sorted(maps.Keys(p.nodes)) {
		switch t := p.nodes[addr]; {
		case slices.Contains(tried, addr):
		case t.minority:
			minority = append(minority, addr)
		case t.up && t.fit && now.After(t.barred):
			good = append(good, addr)
		case t.up:
			poor = append(poor, addr)
		}
	}
	if len(good) == 0 {
		good = poor
	}
	if len(good) == 0 {
		good = minority
	}
	if len(good) == 0 {
		return ""
	} else if first {
		return good[0]
	}
	return good[int(p.turn.Add(1)%uint32(len(good)))]
}

func (p *Proxy) bar(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.nodes[addr]; t != nil {
		t.barred = time.Now().Add(penalty)
	}
}

// ClusterJSON is what a node has said of the cluster last.
func (p *Proxy) ClusterJSON() any {
	if last := p.cluster.Load(); last != nil {
		return json.RawMessage(*last)
	}
	return struct{}{}
}

// Ready returns an error while no node is ready.
func (p *Proxy) Ready() error {
	if p.chooseReady(nil, false) == "" {
		return errors.New("no node is ready over HTTP")
	}
	return nil
}

// Run looks at the nodes until ctx ends.
func (p *Proxy) Run(ctx context.Context) error {
	defer p.transport.CloseIdleConnections()
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		p.look(ctx)
		select {
		case <-ctx.Done():
			time.AfterFunc(fetchGrace, p.stop)
			return nil
		case <-tick.C:
		}
	}
}

// look asks all nodes whether they are ready, and one of them for the others. Each step has its own
// time limit, because a silent node uses up that of the probes.
func (p *Proxy) look(ctx context.Context) {
	if p.Ready() != nil {
		ctx, cancel := context.WithTimeout(ctx, lookLimit)
		seeds, err := p.opts.Seeds(ctx)
		cancel()
		if err != nil {
			p.opts.Logger.Debug("no addresses of nodes", "err", err)
		}
		for _, addr := range seeds {
			p.name(addr, true)
		}
	}
	p.mu.Lock()
	addrs := slices.Collect(maps.Keys(p.nodes))
	p.mu.Unlock()
	p.probe(ctx, addrs)
	addr := p.chooseReady(nil, false)
	if addr == "" {
		return
	}
	body, err := p.get(ctx, addr, "/cluster.json")
	var said struct {
		Nodes []cluster.Node `json:"nodes"`
	}
	if err == nil {
		err = json.Unmarshal(body, &said)
	}
	if err != nil {
		p.opts.Logger.Debug("a node does not tell of the others", "addr", addr, "err", err)
		return
	}
	p.cluster.Store(&body)
	var found []string
	for _, n := range said.Nodes {
		if n.HTTP == "" {
			continue
		}
		if p.name(n.HTTP, n.State == cluster.StateReady && n.SlowDiskMS == 0); !slices.Contains(addrs, n.HTTP) {
			found = append(found, n.HTTP)
		}
	}
	p.probe(ctx, found) // the seed may stop before the next look
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.nodes, func(_ string, t *target) bool {
		return !t.up && !t.minority && !t.unready && time.Since(t.named) > forgetNode
	})
}

// probe asks nodes whether they are ready.
func (p *Proxy) probe(ctx context.Context, addrs []string) {
	ctx, cancel := dial.WithSilenceLimit(ctx, lookLimit)
	defer cancel()
	var wg sync.WaitGroup
	for _, addr := range addrs {
		wg.Go(func() {
			resp, err := adminclient.New(p.transport).Do(ctx, adminclient.Request{Addr: addr, Path: "/readyz"}, maxClusterJS)
			newFailure := p.probed(addr, resp, err)
			if newFailure && !errors.Is(err, context.Canceled) {
				p.opts.Logger.Warn("cannot reach a node over HTTP", "addr", addr, "err", err,
					"do", "if the node is running, check --http-nodes, its --http-advertise, and the firewalls between it and the gateway")
			}
		})
	}
	wg.Wait()
}

// probed takes in the result of a probe, and reports whether it is the first of a series of failures.
func (p *Proxy) probed(addr string, resp adminclient.Response, err error) (newFailure bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.nodes[addr]
	if t == nil {
		return false
	}
	newFailure = err != nil && !t.failed
	t.failed = err != nil
	t.up = err == nil && resp.Code == http.StatusOK
	t.minority = resp.FromMinority()
	t.unready = err == nil && resp.Code == http.StatusServiceUnavailable
	if t.up {
		t.wasUp = time.Now()
	}
	return newFailure
}

func (p *Proxy) name(addr string, fit bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.nodes[addr]
	if t == nil {
		t = new(target)
		p.nodes[addr] = t
	}
	t.named, t.fit = time.Now(), fit
}

func (p *Proxy) get(ctx context.Context, addr, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, lookLimit)
	defer cancel()
	return adminclient.New(p.transport).Get(ctx, addr, path, maxClusterJS)
}
