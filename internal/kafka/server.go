package kafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// services are what the handlers of all APIs use.
type services struct {
	opts    Options
	backend backend.Node
	log     *slog.Logger
	metrics *metrics
	apis    *apiTable
	noise   *noiseLimit
}

// controlServer handles the APIs that carry no records: metadata, groups, transactions and administration.
// They need neither the server's connections nor its sessions.
type controlServer struct {
	*services
	creations *creations
}

// Server serves the Kafka protocol on its listeners. It handles Produce, Fetch and share sessions itself.
type Server struct {
	services
	control controlServer
	began   time.Time

	connections, newcomers *fair.Pool
	requests, responses    *fair.Pool // their memory
	listings               *fair.Pool // nil with a Forwarder
	large                  *fair.Pool // nil without one
	hosts                  hostCounts

	sessions *sessionCache
	racks    rackCache

	shareSessions shareSessions
	shareMetrics  shareMetrics

	passes   atomic.Uint64 // of fetches over their partitions
	accepted atomic.Int64  // connections

	paused       atomic.Int64 // connections that wait as they were told
	quotaChanges atomic.Int64 // calls of QuotasChanged

	ctx    context.Context // of connections; ends when Close gives up waiting
	cancel context.CancelFunc

	mu        sync.Mutex
	conns     map[*conn]struct{}
	serving   bool
	closing   bool
	suspended bool
	wg        sync.WaitGroup // accept loops and connections
	once      sync.Once
}

// New makes a server; it does nothing before Serve.
func New(opts Options) (*Server, error) {
	opts.Limits.setDefaults()
	if err := opts.Limits.validate(); err != nil {
		return nil, err
	}
	if len(opts.Listeners) == 0 || (opts.Backend == nil) == (opts.Forward == nil) || opts.Logger == nil {
		return nil, errors.New("kafka server needs a listener, a backend or a forwarder, and a logger")
	}
	if opts.Clients == nil {
		opts.Clients = fair.NewTable()
	}
	if opts.Clock == nil {
		opts.Clock = time.Now
	}
	if opts.SessionClock == nil {
		opts.SessionClock = opts.Clock
	}
	if opts.MetricPrefix == "" {
		opts.MetricPrefix = "raftsman_kafka_"
	}
	m, err := newMetrics(opts.Registerer, opts.MetricPrefix)
	if err != nil {
		return nil, fmt.Errorf("register kafka metrics: %w", err)
	}
	s := &Server{
		services: services{
			opts:    opts,
			backend: opts.Backend,
			log:     opts.Logger,
			metrics: m,
			noise:   newNoiseLimit(opts.Clock),
		},
		began:    time.Now(),
		sessions: newSessionCache(opts.SessionClock),
		conns:    make(map[*conn]struct{}),
	}
	s.control = controlServer{services: &s.services, creations: newCreations()}
	s.shareSessions = shareSessions{s: s, byKey: map[shareKey]*shareSession{}}
	s.openPools()
	if err := m.registered.Register(opts.Registerer, append(s.memoryMetrics(), s.newShareMetrics()...)...); err != nil {
		return nil, fmt.Errorf("register kafka metrics: %w", err)
	}
	s.apis = newAPITable(&s.services)
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// openPools makes the pools of a node's or a gateway's port.
func (s *Server) openPools() {
	table, limits := s.opts.Clients, &s.opts.Limits
	places := min(int64(limits.MaxConnections), limits.Connections.Limit()/connectionBytes)
	newcomers := max(places/newcomerShare, min(places, manyNewcomers), fewNewcomers)
	if s.opts.Forward != nil {
		s.connections = table.NewPool(fair.GatewayConnections, places)
		s.newcomers = table.NewPool(fair.GatewayNewcomers, newcomers)
		s.requests = table.NewPool(fair.GatewayRequests, limits.MaxRequestMemory)
		s.responses = table.NewPool(fair.GatewayResponses, limits.MaxResponseMemory)
		s.large = table.NewPool(fair.GatewayLargeMessages, largeAtOnce)
		s.shareSessions.memory = table.NewPool(fair.GatewaySessionMemory, limits.MaxSessionMemory)
		return
	}
	s.connections = table.NewPool(fair.KafkaConnections, places)
	s.newcomers = table.NewPool(fair.KafkaNewcomers, newcomers)
	s.requests = table.NewPool(fair.KafkaRequests, limits.MaxRequestMemory)
	s.responses = table.NewPool(fair.KafkaResponses, limits.MaxResponseMemory)
	s.listings = table.NewPool(fair.KafkaListings, maxListings)
	s.sessions.places = table.NewPool(fair.FetchSessions, int64(limits.MaxFetchSessions))
	s.sessions.memory = table.NewPool(fair.FetchSessionMemory, limits.MaxSessionMemory)
	s.shareSessions.memory = table.NewPool(fair.ShareSessionMemory, limits.MaxSessionMemory)
	if shares := s.opts.Shares; shares != nil {
		s.shareSessions.places = table.NewPool(fair.ShareSessions, int64(shares.MaxSessions()))
	}
}

func (s *services) now() time.Time { return s.opts.Clock() }

// Serve accepts connections until Close, and then returns nil, or until a
// listener fails. It returns when no listener accepts any more; only Close
// waits for connections too.
func (s *Server) Serve() error {
	s.mu.Lock()
	if s.closing {
		s.mu.Unlock()
		return nil
	}
	if s.serving {
		s.mu.Unlock()
		return errors.New("kafka server is serving already")
	}
	s.serving = true
	errs := make(chan error, len(s.opts.Listeners))
	for _, l := range s.opts.Listeners {
		s.wg.Go(func() { errs <- s.accept(l) })
	}
	s.mu.Unlock()
	var err error
	for range s.opts.Listeners {
		if e := <-errs; e != nil {
			err = errors.Join(err, e)
			s.closeListeners()
		}
	}
	return err
}

func (s *Server) closeListeners() error {
	var err error
	for _, l := range s.opts.Listeners {
		if e := l.Net.Close(); e != nil && !errors.Is(e, net.ErrClosed) {
			err = errors.Join(err, e)
		}
	}
	return err
}

func (s *Server) accept(l Listener) error {
	backoff := time.Duration(0)
	for {
		nc, err := l.Net.Accept()
		if err != nil {
			s.mu.Lock()
			closing := s.closing
			s.mu.Unlock()
			if closing {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return fmt.Errorf("accept on %s: %w", l.Net.Addr(), err)
			}
			// Out of descriptors, or the peer has gone: try again, slower each time.
			backoff = min(max(2*backoff, 5*time.Millisecond), time.Second)
			jobs.Connections.Note(s.opts.Board, s, err)
			s.log.Warn("can't accept a kafka connection", "listener", l.Name, "err", err, "retry_in", backoff)
			select {
			case <-time.After(backoff):
			case <-s.ctx.Done():
				return nil
			}
			continue
		}
		backoff = 0
		s.start(l, nc, nil)
	}
}

// Connect returns a connection from within the process, for a caller who has logged in
// elsewhere. It is as any client's of the
// first listener, with the same checks and bounds, but that a Fetch reads the
// replica that is here, a follower that is in sync too. It takes no place among
// the connections, and the caller keeps its client's counters.
func (s *Server) Connect(caller auth.Caller) net.Conn {
	near, far := net.Pipe()
	s.start(s.opts.Listeners[0], far, &caller)
	return near
}

// start serves a connection in a goroutine of its own, unless there are too
// many or the server is closing.
func (s *Server) start(l Listener, nc net.Conn, inside *auth.Caller) {
	if tc, ok := nc.(*net.TCPConn); ok {
		tc.SetKeepAlive(true)
	}
	reset(nc)
	ctx, cancel := context.WithCancel(s.ctx)
	c := newConn(s, l, nc, cancel)
	c.inside = inside != nil
	c.login.caller.Store(inside)
	stays := c.enter()
	s.mu.Lock()
	if s.closing || s.suspended || !stays {
		s.mu.Unlock()
		c.abort(nil)
		c.leave()
		return
	}
	s.conns[c] = struct{}{}
	s.wg.Go(func() {
		s.metrics.accepted.WithLabelValues(l.Name).Inc()
		open := s.metrics.connections.WithLabelValues(l.Name)
		open.Inc()
		defer open.Dec()
		c.serve(ctx)
		c.leave()
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
	})
	s.mu.Unlock()
}

// reportEnd logs how a connection ended: one line if the peer broke the
// protocol, and not for each of many.
func (s *Server) reportEnd(c *conn, cause error) {
	var bad *badFrame
	switch {
	case errors.As(cause, &bad):
		s.metrics.rejected.WithLabelValues("protocol").Inc()
		if host, _, err := net.SplitHostPort(c.remote); err != nil || s.noise.allow(host) {
			s.log.Warn("kafka connection closed: bad request", "remote", c.remote, "listener", c.listener, "err", cause)
		}
	case errors.As(cause, new(*refusedLogin)):
		s.metrics.rejected.WithLabelValues("login").Inc()
		if s.noise.allow("login " + c.login.from.Host.String()) {
			s.log.Warn("kafka connection closed: not authenticated", "remote", c.remote, "listener", c.listener, "err", cause)
		}
	case errors.Is(cause, errHostLimit):
		s.metrics.rejected.WithLabelValues("address").Inc()
		if s.noise.allow("address " + c.host.addr.String()) {
			s.log.Warn("kafka connection refused: its address has too many", "do", "find them with raftsman client list, or raise max.connections.per.ip", "remote", c.remote, "listener", c.listener)
		}
	case errors.As(cause, new(*fair.DisplacedError)):
		if s.noise.allow("displaced") {
			s.log.Warn("kafka connection closed to make room for another", "remote", c.remote, "owner", c.client().String(), "err", cause)
		}
	case !ordinary(cause):
		s.log.Debug("kafka connection ended", "remote", c.remote, "listener", c.listener, "err", cause)
	}
}

// Close stops accepting, lets pending requests finish for
// Limits.CloseTimeout, cuts what is left and waits for every goroutine.
func (s *Server) Close() error {
	var err error
	s.once.Do(func() {
		s.mu.Lock()
		s.closing = true
		s.mu.Unlock()
		err = s.closeListeners()
		for _, c := range s.open() {
			c.drain()
		}
		s.control.creations.close()
		grace := time.AfterFunc(s.opts.Limits.CloseTimeout, func() {
			s.cancel()
			for _, c := range s.open() {
				c.abort(nil)
			}
		})
		s.wg.Wait()
		grace.Stop()
		s.cancel()
		s.sessions.clear()
		s.metrics.registered.Unregister()
	})
	s.wg.Wait()
	return err
}

// open lists the connections.
func (s *Server) open() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}
