package rpc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"
	"connectrpc.com/grpcreflect"

	v1 "github.com/raftsman/raftsman/api/raftsman/v1"
	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/tracing"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

const (
	// HeaderAnswered names the nodes that answered, with commas between them.
	HeaderAnswered = "Raftsman-Answered-By"
	// HeaderHops is how many nodes have sent a request on.
	HeaderHops = "Raftsman-Hops"
	// maxHops: a gateway's and a node's with an old view.
	maxHops = 2

	callTimeout = 25 * time.Second // of a request that is no stream
)

// Backend is the node behind the services. Its methods must not block, but for
// those of httpapi.Operator that change something.
type Backend interface {
	httpapi.Operator
	NodeID() int32
	ClusterID() string
	Topic(name string) (backend.TopicInfo, bool)
	Topics() []backend.TopicInfo
	// TopicsChanged returns a channel that is closed at the next change of topics,
	// leaders, replicas in sync or live nodes. Take it before looking.
	TopicsChanged() <-chan struct{}
	// Connect opens a connection to the node's own Kafka server, with a caller's rights.
	Connect(auth.Caller) net.Conn
	// Peer says how a node can be reached.
	Peer(node int32) Peer
}

// Peer is a node as the others see it.
type Peer struct {
	HTTP  string // HOST:PORT; "" is not known
	Alive bool   // it answers
	Fit   bool   // it is not about to go, and its disk is not slow
}

// Limits bound what clients can make a node hold. Zero means the default.
type Limits struct {
	MaxRequestBytes int // of a request, without compression; default 4 MiB
	MaxRequests     int // that work at once; as many may wait, and as many be streams; default 256
	// ReadMemory bounds the records that readers hold; default 512 MiB.
	ReadMemory int64
	// AllowedHosts are names by which clients may call the node, besides its own;
	// "*" is any.
	AllowedHosts []string
	// AllowedOrigins are web pages that may call it, such as https://ops.example.com;
	// "*" is any.
	AllowedOrigins []string
}

func (l *Limits) setDefaults() {
	if l.MaxRequestBytes == 0 {
		l.MaxRequestBytes = 4 << 20
	}
	if l.ReadMemory == 0 {
		l.ReadMemory = 512 << 20
	}
	if l.MaxRequests == 0 {
		l.MaxRequests = 256
	}
}

// Options of a Gateway. Backend, Kafka and Logger are needed.
type Options struct {
	Backend Backend
	// Clients makes the pools. Default: a table of its own.
	Clients *fair.Table
	// Writers hears of producers. It may be nil.
	Writers *kafka.Writers
	// Kafka is the address by which the node's own Kafka server is known to clients of
	// its first listener.
	Kafka string
	// Access authenticates callers, and authorizes them by the rules in rules.go. Default: security is off.
	Access access.HTTP
	// Dial connects to the Kafka and HTTP ports of other nodes, as this node. Default: TCP.
	Dial dial.Func
	// Ready says why the node does not serve, or nil. Default: always ready.
	Ready  func() error
	Limits Limits
	Logger *slog.Logger
	Tracer *tracing.Tracer // of Produce requests; nil: none
	// Now gives the timestamp of records that have none. Default: time.Now.
	Now func() time.Time
}

// Gateway has the services of a node.
type Gateway struct {
	writers   *kafka.Writers
	backend   Backend
	now       func() time.Time
	gate      *access.Gate
	log       *slog.Logger
	asker     *asker
	admin     *admin
	peers     *peers
	producers *producers
	admission *admission
	memory    *fair.Pool // of readers
	handler   http.Handler
	tracer    *tracing.Tracer

	ctx    context.Context // of streams; ends with Close
	cancel context.CancelFunc
}

// New makes the services. They are served by Handler, and need the node's Kafka
// server.
func New(opts Options) (*Gateway, error) {
	if opts.Backend == nil || opts.Logger == nil {
		return nil, errors.New("HTTP gateway needs a backend and a logger")
	}
	if opts.Ready == nil {
		opts.Ready = func() error { return nil }
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Dial == nil {
		opts.Dial = dial.TCP(peerDial)
	}
	if opts.Clients == nil {
		opts.Clients = fair.NewTable()
	}
	opts.Limits.setDefaults()
	g := &Gateway{backend: opts.Backend, now: opts.Now, gate: opts.Access.Gate, log: opts.Logger, asker: &asker{connect: opts.Backend.Connect}, tracer: opts.Tracer}
	g.writers = cmp.Or(opts.Writers, new(kafka.Writers))
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.memory = opts.Clients.NewPool(fair.HTTPReaders, opts.Limits.ReadMemory)
	g.peers = newPeers(g.backend, opts.Dial)
	g.producers = newProducers(func(ctx context.Context) (*v1.Producer, error) { return g.initProducer(auth.WithCaller(ctx, g.self())) })
	g.admission = newAdmission(opts.Limits, opts.Clients, func() string { return opts.Backend.Peer(opts.Backend.NodeID()).HTTP })
	g.admission.identify = opts.Access.Identify
	g.admission.seesOwners = func(ctx context.Context) bool { return g.sees(ctx, auth.Describe, auth.Cluster()) }
	var err error
	if g.admin, err = newAdmin(opts.Kafka, func() net.Conn { return opts.Backend.Connect(g.self()) }, opts.Dial); err != nil {
		return nil, err
	}
	g.handler = g.admission.wrap(g.routes(opts))
	return g, nil
}

// self is the node as a caller.
func (g *Gateway) self() auth.Caller {
	return auth.Caller{Principal: pki.NodeIdentity(g.backend.NodeID()).Principal(), Entry: access.EntryHTTP, Role: auth.Node}
}

// Close ends all streams and lets go of connections. Handlers are to be waited for
// by the server that runs them.
func (g *Gateway) Close() error {
	g.cancel()
	g.admin.close()
	g.asker.close()
	g.peers.close()
	return nil
}

// Handler serves what is below Paths.
func (g *Gateway) Handler() http.Handler { return g.handler }

var services = []string{
	raftsmanv1connect.RecordServiceName, raftsmanv1connect.TopicServiceName, raftsmanv1connect.GroupServiceName,
	raftsmanv1connect.ClusterServiceName, raftsmanv1connect.NodeServiceName, raftsmanv1connect.OperationServiceName,
}

// Paths are what services have below them, those of reflection and health too.
func Paths() []string {
	all := []string{"/" + grpchealth.HealthV1ServiceName + "/", "/" + grpcreflect.ReflectV1ServiceName + "/", "/" + grpcreflect.ReflectV1AlphaServiceName + "/"}
	for _, s := range services {
		all = append(all, "/"+s+"/")
	}
	return all
}

func (g *Gateway) routes(opts Options) http.Handler {
	mux := http.NewServeMux()
	with := connect.WithHandlerOptions(append(codecs(),
		connect.WithReadMaxBytes(opts.Limits.MaxRequestBytes),
		fastGzip(),
		connect.WithCompressMinBytes(1<<10),
		connect.WithInterceptors(&answers{g}),
		connect.WithRecover(func(_ context.Context, spec connect.Spec, _ http.Header, p any) error {
			g.log.Error("BUG: a handler of the HTTP gateway panicked", "procedure", spec.Procedure, "panic", p, "stack", string(debug.Stack()))
			return connect.NewError(connect.CodeInternal, errors.New("the node has a bug: its log says more"))
		}))...)
	mux.Handle(raftsmanv1connect.NewRecordServiceHandler(records{g}, with))
	mux.Handle(raftsmanv1connect.NewTopicServiceHandler(topics{g}, with))
	mux.Handle(raftsmanv1connect.NewGroupServiceHandler(groups{g}, with))
	mux.Handle(raftsmanv1connect.NewClusterServiceHandler(clusters{g}, with))
	mux.Handle(raftsmanv1connect.NewNodeServiceHandler(nodes{g}, with))
	mux.Handle(raftsmanv1connect.NewOperationServiceHandler(operations{g}, with))
	mux.Handle(grpchealth.NewHandler(checker{opts.Ready}, with))
	reflector := grpcreflect.NewStaticReflector(append([]string{grpchealth.HealthV1ServiceName}, services...)...)
	mux.Handle(grpcreflect.NewHandlerV1(reflector, with))
	mux.Handle(grpcreflect.NewHandlerV1Alpha(reflector, with))
	return mux
}

// checker answers gRPC's health checks.
type checker struct{ ready func() error }

// Check implements grpchealth.Checker.
func (c checker) Check(_ context.Context, req *grpchealth.CheckRequest) (*grpchealth.CheckResponse, error) {
	known := req.Service == ""
	for _, s := range services {
		known = known || s == req.Service
	}
	if !known {
		return nil, connect.NewError(connect.CodeNotFound, errors.New("there is no service of this name"))
	}
	if c.ready() != nil {
		return &grpchealth.CheckResponse{Status: grpchealth.StatusNotServing}, nil
	}
	return &grpchealth.CheckResponse{Status: grpchealth.StatusServing}, nil
}

// answers authorizes calls, bounds them in time, and says in each response who answered.
type answers struct{ g *Gateway }

// WrapUnary implements connect.Interceptor.
func (a *answers) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		resp, err := a.g.guarded(ctx, req, next)
		self := strconv.Itoa(int(a.g.backend.NodeID()))
		if err != nil {
			e := explainedFor(ctx, req.Spec().Procedure, err)
			if e.Meta().Get(HeaderAnswered) == "" {
				e.Meta().Set(HeaderAnswered, self)
			}
			return nil, e
		}
		if resp.Header().Get(HeaderAnswered) == "" {
			resp.Header().Set(HeaderAnswered, self)
		}
		return resp, nil
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (a *answers) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (a *answers) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		if err := next(ctx, a.g.guardStream(ctx, conn)); err != nil {
			return explainedFor(ctx, conn.Spec().Procedure, err)
		}
		return nil
	}
}

// explainedFor is explained, but knows that a procedure may have failed because it gave way.
func explainedFor(ctx context.Context, procedure string, err error) *connect.Error {
	e := explained(err)
	switch {
	case owner.Interruption(ctx) == nil, e.Meta().Get(HeaderWritten) != "":
		return e
	case reads[procedure]:
		return gaveWay(ctx)
	}
	return gaveWayInDoubt(ctx)
}

// hops is how many nodes a request has passed.
func hops(h http.Header) int {
	n, err := strconv.Atoi(h.Get(HeaderHops))
	if err != nil || n < 0 || n > maxHops {
		if h.Get(HeaderHops) == "" {
			return 0
		}
		return maxHops
	}
	return n
}
