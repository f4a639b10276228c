package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/pprof"
	"os"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/bootstrap/discovery"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func handler(opts Options, m *metrics) http.Handler {
	mux := routes{http.NewServeMux(), opts}
	probe(mux, "/healthz", func(w http.ResponseWriter, _ *http.Request) {
		if err := opts.Alive(); err != nil {
			text(w, http.StatusServiceUnavailable, "needs a restart: "+err.Error())
			return
		}
		text(w, http.StatusOK, "ok")
	})
	probe(mux, "/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := opts.Ready(); err != nil {
			text(w, http.StatusServiceUnavailable, "not ready: "+err.Error())
			return
		}
		if err := opts.Impaired(); err != nil {
			text(w, http.StatusOK, "ready, although "+err.Error())
			return
		}
		text(w, http.StatusOK, "ready")
	})
	probes(mux, opts.Probes)
	if opts.LogLevel != nil {
		logLevel(mux, opts)
	}
	mux.Handle("GET /metrics", scrapes(opts))
	mux.HandleFunc("GET /cluster.json", func(w http.ResponseWriter, r *http.Request) { clusterJSON(w, r, opts) })
	mux.HandleFunc("GET /addresses", func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, func(*http.Request) (any, error) { return Addresses{append([]string{}, opts.KafkaAddrs...)}, nil })
	})
	if opts.Evidence != nil {
		mux.HandleFunc("GET /cluster/view", func(w http.ResponseWriter, r *http.Request) { evidence(w, r, opts) })
	}
	if opts.Recovery != nil {
		recovery(mux, opts)
	}
	if opts.Refiller != nil {
		refill(mux, opts)
	}
	if opts.Operator != nil {
		operator(mux, opts)
		security(mux, opts)
	}
	if opts.ClientList != nil {
		clientRoutes(mux, opts)
	}
	if opts.Mirrors != nil {
		mirrors(mux, opts)
	}
	if opts.Verify != nil {
		mux.HandleFunc("POST /cluster/verify", func(w http.ResponseWriter, r *http.Request) { verify(w, r, opts) })
	}
	if opts.Dashboard != nil {
		for _, pattern := range []string{"GET /{$}", "GET /ui/", "GET /ui/forget-password", "POST /api/dashboard/login", "GET /api/dashboard/", "POST /api/dashboard/"} {
			mux.Handle(pattern, opts.Dashboard)
		}
	}
	if opts.Pprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/cmdline", cmdline)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	}
	for _, path := range opts.APIPaths {
		mux.mux.Handle(path, opts.API)
	}
	if opts.Registry != nil {
		mux.mux.Handle(schema.RegistryPath, opts.Registry)
		mux.mux.Handle(schema.RegistryPath+"/", opts.Registry)
	}
	counted := owner.Watch(opts.Clients, opts.speaksForClients, m.count(guarded(opts, mux.mux)))
	limited := http.MaxBytesHandler(counted, maxBody)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		markContact(w.Header(), opts.Contact)
		own := func(path string) bool { return strings.HasPrefix(r.URL.Path, path) } // they have bounds of their own
		if r.URL.Path == fillPath || own(schema.RegistryPath+"/") || slices.ContainsFunc(opts.APIPaths, own) {
			counted.ServeHTTP(w, r)
			return
		}
		limited.ServeHTTP(w, r)
	})
}

// Addresses is the answer of GET /addresses: how Kafka clients reach this node or gateway.
type Addresses struct {
	Kafka []string `json:"kafka"`
}

func clusterJSON(w http.ResponseWriter, r *http.Request, opts Options) {
	var buf bytes.Buffer // whole, so that a failure is a status and not half an object
	enc := json.NewEncoder(&buf)
	enc.SetIndent("", "  ")
	dump := opts.ClusterJSON()
	if fields, ok := dump.(map[string]any); ok {
		if reason, ok := fields["frozen"].(string); ok { // it can name a topic's key
			fields["frozen"] = ReaderOf(r.Context(), opts.Access.Gate).Text(reason, false)
		}
	}
	if err := enc.Encode(dump); err != nil {
		opts.Logger.Error("can't encode the cluster as JSON", "err", err)
		text(w, http.StatusInternalServerError, "can't encode the cluster as JSON")
		return
	}
	if nonce := r.Header.Get(discovery.HeaderNonce); nonce != "" && opts.Sign != nil {
		if signature := opts.Sign(nonce, buf.Bytes()); signature != "" {
			w.Header().Set(discovery.HeaderSignature, signature)
		}
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Write(buf.Bytes()) // an error means that the client has gone
}

// evidence can be large: it is compact, and not kept whole beside its encoding.
func evidence(w http.ResponseWriter, r *http.Request, opts Options) {
	gate := opts.Access.Gate
	found, err := opts.Evidence(gate != nil && gate.Super(new(auth.CallerOf(r.Context()))))
	var body []byte
	if err == nil {
		body, err = json.Marshal(found)
	}
	if err != nil {
		opts.Logger.Error("cannot export this node's view of the cluster", "err", err)
		text(w, http.StatusInternalServerError, "cannot export this node's view of the cluster")
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Write(body) // an error means that the client has gone
}

// cmdline is pprof.Cmdline without the values of flags that hold secrets.
func cmdline(w http.ResponseWriter, _ *http.Request) {
	args := slices.Clone(os.Args)
	for i, arg := range args {
		name, _, joined := strings.Cut(arg, "=")
		if secret := name == "--etcd-user" || name == "--join-token"; secret && joined {
			args[i] = name + "=***"
		} else if secret && i+1 < len(args) {
			args[i+1] = "***"
		}
	}
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprint(w, strings.Join(args, "\x00"))
}

func text(w http.ResponseWriter, status int, line string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	fmt.Fprintln(w, line)
}
