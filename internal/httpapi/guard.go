package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/security/guard"
)

// guarded stands before every route that does not guard itself, so that a new one is covered.
func guarded(opts Options, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if no := refuse(opts, r); no != nil {
			answer(w, r, opts, 0, func(*http.Request) (any, error) { return nil, refusal(http.StatusForbidden, no.Reason, no.Remedy) })
			return
		}
		next.ServeHTTP(w, r)
	})
}

func refuse(opts Options, r *http.Request) *guard.Refusal {
	path := r.URL.Path
	below := func(prefix string) bool { return strings.HasPrefix(path, prefix) }
	switch {
	case slices.Contains([]string{"/healthz", "/readyz", "/startupz", "/leader", "/replica", "/"}, path), below("/ui/"):
		return nil // probes and static files tell a page nothing
	case below("/api/dashboard/"), slices.ContainsFunc(opts.APIPaths, below):
		return nil // they use webguard, and answer in their own protocols
	}
	startsProfiler := path == "/debug/pprof/profile" || path == "/debug/pprof/trace"
	if no := guard.CrossSite(r); no != nil && (startsProfiler || !guard.Navigation(r)) {
		return no
	}
	// Programs call the other routes by the names of load balancers, which a node can't know.
	if guard.FromBrowser(r) || path == "/cluster/view" || below("/debug/") {
		return opts.Hosts.Check(r)
	}
	return nil
}
