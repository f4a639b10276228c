package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// rule is what a route requires of its caller on a secured node.
type rule struct {
	need    access.Need // 0: anybody may call
	changes bool        // it is written to the audit log, with the beginning of its body
	static  bool        // it holds no data, so browsers get it for the login page
}

var (
	anybody   = rule{}
	loggedIn  = rule{need: access.NeedLogin}
	page      = rule{need: access.NeedLogin, static: true}
	describes = rule{need: access.NeedDescribe}
	alters    = rule{need: access.NeedAlter, changes: true}
	super     = rule{need: access.NeedSuper}
	repairs   = rule{need: access.NeedSuper, changes: true}
	certifies = rule{need: access.NeedTrust, changes: true}
)

// rules has every route but those of Options.API and Options.Registry, which have rules of their own.
var rules = map[string]rule{
	"GET /healthz": anybody, "OPTIONS /healthz": anybody,
	"GET /readyz": anybody, "OPTIONS /readyz": anybody,
	"GET /startupz": anybody, "OPTIONS /startupz": anybody,
	"GET /leader": anybody, "OPTIONS /leader": anybody,
	"GET /replica": anybody, "OPTIONS /replica": anybody,

	"GET /ui/forget-password":   anybody, // and refuses everybody
	"POST /api/dashboard/login": anybody,

	"GET /addresses":       loggedIn,
	"GET /whoami":          loggedIn,
	"GET /{$}":             page,
	"GET /ui/":             page,
	"POST /api/dashboard/": loggedIn, // each action authorizes and audits itself
	"GET /api/dashboard/":  loggedIn, // and the dashboard's own rules

	"GET /metrics":      describes, // or anybody, with Options.PublicMetrics; and only the names that the caller may describe
	"GET /cluster.json": describes,
	"GET /health.json":  describes,
	"GET /shards":       describes,
	"GET /nodes":        describes,
	"GET /partitions":   describes, // and only the topics that the caller may describe
	"GET /ops":          describes,
	"GET /ops/{id}":     describes,
	"GET /level":        describes,
	"GET /rebalance":    describes,
	"GET /log/level":    describes,
	"GET /security":     describes,

	"GET /nodes/{id}/may-stop":   describes,
	"POST /security/check-token": describes,

	"GET /clients":             describes,
	"POST /clients/disconnect": alters,

	"GET /cluster/resize/{size}":  describes,
	"POST /cluster/resize/{size}": alters,

	"POST /ops":             alters,
	"POST /ops/{id}/cancel": alters,
	"PUT /rebalance":        alters,
	"PUT /log/level":        alters,
	"POST /cluster/verify":  alters,

	"GET /mirrors":                  describes, // and only the topics and groups that the caller may describe
	"GET /mirrors/{name}":           describes,
	"POST /mirrors/{name}":          alters,
	"POST /mirrors/{name}/validate": alters,
	"POST /mirrors/{name}/update":   alters,
	"POST /mirrors/{name}/pause":    alters,
	"POST /mirrors/{name}/resume":   alters,
	"POST /mirrors/{name}/promote":  alters,
	"POST /mirrors/{name}/switch":   alters,
	"POST /mirrors/{name}/recopy":   alters,
	"POST /mirrors/{name}/delete":   alters,

	"GET /cluster/view":              super,
	"GET /partition/recover":         super,
	"POST /partition/recover":        repairs,
	"GET /partition/refill":          super,
	"POST /partition/refill/begin":   repairs,
	"POST /partition/refill/batches": super,
	"POST /partition/refill/end":     repairs,
	"POST /producer-ids/floor":       repairs,
	"GET /debug/pprof/":              super,
	"GET /debug/pprof/cmdline":       super,
	"GET /debug/pprof/profile":       super,
	"GET /debug/pprof/symbol":        super,
	"GET /debug/pprof/trace":         super,

	"GET /seed":                      anybody, // with a secret's proof, or a node's certificate
	"POST /seed/join-token":          anybody, // with the join secret's proof
	"POST /seed/gateway-certificate": anybody, // with the gateway secret's proof

	"GET /security/ca":            anybody,
	"POST /security/enroll":       anybody, // with a join token, or a node's certificate
	"POST /security/join-tokens":  certifies,
	"POST /security/certificates": certifies,
	"POST /security/export":       certifies,
	"POST /security/rotate-ca":    certifies,
	"POST /security/retire-ca":    certifies,
}

// routes is a ServeMux that takes no route without a rule.
type routes struct {
	mux  *http.ServeMux
	opts Options
}

func (rs routes) HandleFunc(pattern string, f http.HandlerFunc) { rs.Handle(pattern, f) }

func (rs routes) Handle(pattern string, next http.Handler) {
	rule, declared := rules[pattern]
	if !declared {
		panic("BUG: no access rule is declared for " + pattern)
	}
	if rule.need == 0 || pattern == "GET /metrics" && rs.opts.PublicMetrics {
		rs.mux.Handle(pattern, next)
		return
	}
	rs.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		// The login page links to /?password, where the browser asks for one.
		if rule.static && rs.opts.Access.SignsOn() && r.Header.Get("Sec-Fetch-Site") != "" && !r.URL.Query().Has("password") {
			next.ServeHTTP(w, r)
			return
		}
		caller, err := rs.opts.Admit(r, pattern, rule.need)
		if err != nil {
			answer(w, r, rs.opts, 0, func(*http.Request) (any, error) { return nil, err })
			return
		}
		caller = owner.Of(r.Context()).Identify(caller)
		r = r.WithContext(auth.WithCaller(r.Context(), caller))
		if !rule.changes || rs.opts.Access.Gate == nil {
			next.ServeHTTP(w, r)
			return
		}
		body, status := &excerpt{ReadCloser: r.Body}, &statusWriter{ResponseWriter: w, code: http.StatusOK}
		r.Body = body
		next.ServeHTTP(status, r)
		if status.code >= http.StatusBadRequest {
			err = errors.New(strconv.Itoa(status.code) + " " + http.StatusText(status.code))
		}
		rs.opts.Access.Gate.Changed(&caller, r.Method+" "+r.URL.Path, auth.Cluster().String(), body.seen.String(), err)
	})
}

const maxExcerpt = 1 << 10

// excerpt keeps the beginning of a request's body.
type excerpt struct {
	io.ReadCloser
	seen bytes.Buffer
}

func (e *excerpt) Read(p []byte) (int, error) {
	n, err := e.ReadCloser.Read(p)
	e.seen.Write(p[:min(n, maxExcerpt-e.seen.Len())])
	return n, err
}

// accessRefusal returns nil for an error that is not about access.
func accessRefusal(err error) *Error {
	switch {
	case errors.As(err, new(*access.LoginError)):
		return &Error{http.StatusUnauthorized, err.Error(), "send a password, a token or a client certificate; raftsman takes them from --profile-file"}
	case errors.As(err, new(*access.DeniedError)):
		return &Error{Status: http.StatusForbidden, Text: err.Error()}
	case errors.Is(err, access.ErrUnavailable):
		return &Error{http.StatusServiceUnavailable, err.Error(), "retry, or use another node"}
	}
	return nil
}
