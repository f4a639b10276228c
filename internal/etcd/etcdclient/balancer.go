package etcdclient

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/serviceconfig"
)

const balancerName = "raftsman_etcd"

func init() { balancer.Register(builder{}) }

// policy configures the balancer of one client.
type policy struct {
	serviceconfig.LoadBalancingConfig
	probeEvery time.Duration
	keepNames  bool // the client's dialer resolves them
	log        *slog.Logger
	readable   atomic.Pointer[[]byte] // a key that the client was allowed to read
	current    atomic.Pointer[pool]   // gRPC replaces the balancer after a long idle time
}

// gRPC configures a balancer only through JSON, so that holds a key of policies.
var (
	policies   sync.Map
	lastPolicy atomic.Uint64
)

// New is clientv3.New for a client that avoids failing members.
func New(cfg clientv3.Config, probeEvery time.Duration) (*clientv3.Client, error) {
	return (&policy{probeEvery: probeEvery}).newClient(cfg)
}

func (p *policy) newClient(cfg clientv3.Config) (*clientv3.Client, error) {
	if p.log == nil {
		p.log = slog.New(slog.DiscardHandler)
	}
	key := lastPolicy.Add(1)
	policies.Store(key, p)
	defer policies.Delete(key)
	cfg.DialOptions = append([]grpc.DialOption{
		grpc.WithDisableServiceConfig(), // etcd's resolver asks for round robin
		grpc.WithDefaultServiceConfig(fmt.Sprintf(`{"loadBalancingConfig":[{%q:{"Key":%d,"KeepNames":%t}}]}`, balancerName, key, p.keepNames)),
		grpc.WithChainUnaryInterceptor(p.noteReadable, moveReads), grpc.WithChainStreamInterceptor(moveStreams),
	}, cfg.DialOptions...)
	client, err := clientv3.New(cfg)
	if err != nil {
		return nil, err
	}
	// The client would wait for its first request, and until then nobody would know which members work.
	client.ActiveConnection().Connect()
	return client, nil
}

type builder struct{}

func (builder) Name() string { return balancerName }

func (builder) ParseConfig(text json.RawMessage) (serviceconfig.LoadBalancingConfig, error) {
	var cfg struct {
		Key       uint64
		KeepNames bool
	}
	if err := json.Unmarshal(text, &cfg); err != nil {
		return nil, err
	}
	if p, ok := policies.Load(cfg.Key); ok {
		return p.(*policy), nil
	}
	// Client.Status and its like open a further connection with the same options.
	return &policy{probeEvery: maxProbeEvery, keepNames: cfg.KeepNames, log: slog.New(slog.DiscardHandler)}, nil
}

func (builder) Build(cc balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	p := &pool{cc: cc, connected: make(chan struct{}, 1), turns: make(map[string]int), used: time.Now()}
	p.life, p.stop = context.WithCancel(context.Background())
	return p
}

// pool is the balancer and its picker.
type pool struct {
	cc        balancer.ClientConn
	policy    *policy // set before the first goroutine starts
	life      context.Context
	stop      context.CancelFunc
	wg        sync.WaitGroup
	connected chan struct{} // signals a new connection to the prober

	mu        sync.Mutex // also guards the fields of endpoints and members that change
	endpoints []*endpoint
	turns     map[string]int // by method, so that consecutive renewals reach different members
	used      time.Time      // of the latest pick
	resting   bool           // see restAfter
}

// endpoint is an address that the client was given.
type endpoint struct {
	addr    resolver.Address
	index   int // in Client.Endpoints; gRPC gives an endpoint once for each address of a proxy
	members []*member
	stop    context.CancelFunc // ends its look-ups
	lookup  fault
}

// proxied reports whether gRPC has replaced the address with that of HTTPS_PROXY.
func (e *endpoint) proxied() bool { return e.addr.ServerName == "" }

// member is one IP address of an endpoint.
type member struct {
	addr, name string
	sub        balancer.SubConn
	direct     grpc.ClientConnInterface // bypasses the picker
	calls      []*call                  // running here, and movable

	ready, wasReady bool
	verdict         verdict // about the present connection
	probation       int     // probes to pass before the fault is forgotten
	fault           fault
}

type verdict int

const (
	unprobed verdict = iota
	failed
	passed
)

// rank orders members: those with the highest rank above 0 get the requests.
func (m *member) rank() int {
	switch {
	case !m.ready:
		return 0
	case m.verdict != passed:
		return 1
	case m.probation > 0:
		return 2
	}
	return 3
}

func (p *pool) UpdateClientConnState(s balancer.ClientConnState) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.policy == nil {
		p.policy = s.BalancerConfig.(*policy)
		p.policy.current.Store(p)
		p.wg.Go(func() { p.keepProbing(p.life) })
	}
	old := p.endpoints
	p.endpoints = nil
	for index, given := range s.ResolverState.Endpoints {
		for _, addr := range given.Addresses {
			if i := slices.IndexFunc(old, func(e *endpoint) bool { return e.addr.Equal(addr) }); i >= 0 {
				p.endpoints = append(p.endpoints, old[i])
				old = slices.Delete(old, i, i+1)
			} else {
				p.endpoints = append(p.endpoints, p.openLocked(addr))
			}
			p.endpoints[len(p.endpoints)-1].index = index
		}
	}
	for _, e := range old {
		e.stop()
		for _, m := range e.members {
			m.close()
		}
	}
	p.publishLocked()
	return nil
}

// connectLocked adds a member to an endpoint. TLS still verifies the endpoint's name.
func (p *pool) connectLocked(e *endpoint, addr string) {
	m, target := &member{addr: addr, name: addr}, e.addr
	if target.Addr != addr {
		m.name, target.Addr = fmt.Sprintf("%s (%s)", target.Addr, addr), addr
	}
	if e.proxied() {
		m.name = "behind the proxy " + addr
	}
	var err error
	//lint:ignore SA1019 only several addresses are deprecated, and there is no replacement
	m.sub, err = p.cc.NewSubConn([]resolver.Address{target}, balancer.NewSubConnOptions{StateListener: func(s balancer.SubConnState) { p.changed(m, s) }})
	if err != nil {
		return // the client is closing
	}
	direct, _ := m.sub.GetOrBuildProducer(directConn{}) // it holds nothing to release
	m.direct = direct.(grpc.ClientConnInterface)
	e.members = append(e.members, m)
	m.sub.Connect()
	p.probeSoon() // a member that was alone has no verdict
}

// directConn obtains the interface for calls on one connection.
type directConn struct{}

func (directConn) Build(conn any) (balancer.Producer, func()) { return conn, func() {} }

// close moves the member's streams too, which gRPC would leave on a connection that nobody probes.
func (m *member) close() {
	m.moveCalls()
	m.sub.Shutdown()
}

func (p *pool) changed(m *member, s balancer.SubConnState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m.ready, m.verdict = s.ConnectivityState == connectivity.Ready, unprobed
	switch s.ConnectivityState {
	case connectivity.Ready:
		m.wasReady, m.fault = true, fault{}
		p.probeSoon()
	case connectivity.TransientFailure:
		m.fault.note(s.ConnectionError)
	case connectivity.Idle:
		m.sub.Connect()
	}
	p.publishLocked()
}

func (p *pool) membersLocked() (all []*member) {
	for _, e := range p.endpoints {
		all = append(all, e.members...)
	}
	return all
}

// publishLocked also makes waiting calls pick again.
func (p *pool) publishLocked() {
	state := connectivity.Connecting
	if slices.ContainsFunc(p.membersLocked(), isReady) {
		state = connectivity.Ready
	} else if p.failureLocked() != nil {
		state = connectivity.TransientFailure
	}
	p.cc.UpdateState(balancer.State{ConnectivityState: state, Picker: p})
}

func isReady(m *member) bool { return m.ready }

// failureLocked returns one of the errors if every attempt to connect has failed.
func (p *pool) failureLocked() (err error) {
	for _, e := range p.endpoints {
		if err = e.lookup.err; err == nil && len(e.members) == 0 {
			return nil
		}
		for _, m := range e.members {
			if err = m.fault.err; err == nil || m.ready {
				return nil
			}
		}
	}
	return err
}

func (p *pool) Pick(info balancer.PickInfo) (balancer.PickResult, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used = time.Now(); p.resting {
		p.resting = false
		p.probeSoon()
	}
	c := info.Ctx.Value(callKey{}).(*call)
	best, rank := p.membersLocked(), 1
	several := len(best) > 1
	for _, m := range best {
		rank = max(rank, m.rank())
	}
	best = slices.DeleteFunc(best, func(m *member) bool { return m.rank() < rank })
	if c.unresolved = nil; len(best) == 0 {
		c.unresolved = p.unresolvedLocked()
		if err := p.failureLocked(); err != nil {
			return balancer.PickResult{}, err
		}
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	if several && c.move == nil && !slices.ContainsFunc(best, func(m *member) bool { return m.verdict != unprobed }) {
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	p.turns[info.FullMethodName]++
	m := best[p.turns[info.FullMethodName]%len(best)]
	if c.move == nil {
		return balancer.PickResult{SubConn: m.sub}, nil
	}
	m.calls = append(m.calls, c)
	return balancer.PickResult{SubConn: m.sub, Done: func(balancer.DoneInfo) {
		p.mu.Lock()
		defer p.mu.Unlock()
		m.calls = slices.DeleteFunc(m.calls, func(other *call) bool { return other == c })
	}}, nil
}

func (p *pool) Close() {
	p.stop()
	p.wg.Wait()
}

// etcd's resolver never fails, members reconnect by themselves, and each has its own listener.
func (*pool) ResolverError(error)                                        {}
func (*pool) ExitIdle()                                                  {}
func (*pool) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}
