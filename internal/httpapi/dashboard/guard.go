package dashboard

import (
	"cmp"
	"net/http"

	"github.com/raftsman/raftsman/internal/security/guard"
)

// guard lets the page of this node ask, and programs, but no page from elsewhere:
// neither by asking another site's address, nor by having its own name rebound to
// this node's address.
func (d *Dashboard) guard(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		protect(w.Header())
		if no := cmp.Or(d.opts.Known.Check(r), guard.CrossSite(r)); no != nil {
			refuse(w, http.StatusForbidden, no.Reason, no.Remedy)
			return
		}
		next(w, r)
	}
}
