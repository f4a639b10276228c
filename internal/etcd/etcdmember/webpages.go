package etcdmember

import (
	"net/http"
	"slices"
	"strings"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/raftsman/raftsman/internal/security/guard"
)

// RefuseWebPages keeps a page in a browser from using a member's client port. Call it once cfg has its
// client URLs. A browser cannot speak gRPC, so what remains for HTTP are /health, /metrics and /version, under
// the member's own host names.
func RefuseWebPages(cfg *embed.Config) {
	cfg.EnableGRPCGateway = false              // JSON and websockets; with TLS it would lend callers the member's certificate
	cfg.CORS = map[string]struct{}{"none": {}} // an empty set allows all origins
	cfg.HostWhitelist = map[string]struct{}{"localhost": {}, "127.0.0.1": {}, "::1": {}}
	for _, u := range slices.Concat(cfg.ListenClientUrls, cfg.AdvertiseClientUrls) {
		cfg.HostWhitelist[u.Hostname()] = struct{}{}
	}
	cfg.UserHandlers = map[string]http.Handler{"/debug/vars": http.NotFoundHandler()} // it has the command line
}

// refuseBrowsers guards the peer port, where a page that has its name resolve to the member could send and
// receive raft messages. It does not check the host name, because peers may know the member by an earlier one.
func refuseBrowsers(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		// A page can change most headers, but not this one, which members never send.
		keepAlive := strings.EqualFold(r.Header.Get("Connection"), "keep-alive")
		if keepAlive || guard.FromBrowser(r) {
			http.Error(w, "this port is only for etcd's members", http.StatusBadRequest) // a member stops at 403
			return
		}
		next.ServeHTTP(w, r)
	}
}
