package dashboard

import (
	"net/http"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/access"
)

// Session is what the page knows of its viewer.
type Session struct {
	Principal  string `json:"principal"`             // empty without security
	ReadOnly   string `json:"read_only"`             // why there are no actions
	Restricted bool   `json:"restricted,omitempty"`  // the viewer may not describe the cluster
	CanLogOut  bool   `json:"can_log_out,omitempty"` // the viewer has logged in with a password
}

func (d *Dashboard) session(w http.ResponseWriter, r *http.Request) {
	v := d.viewer(r.Context())
	s := Session{ReadOnly: d.withheld(r), Restricted: !v.sees(auth.Describe, auth.Cluster()), CanLogOut: v.caller.Mechanism == auth.Plain}
	if d.opts.Gate != nil {
		s.Principal = v.caller.Principal
	}
	reply(w, http.StatusOK, s)
}

// logout only writes to the audit log. The node keeps no session: a browser sends the password
// with each request, until forgetPassword.
func (d *Dashboard) logout(w http.ResponseWriter, r *http.Request) {
	err := readBody(w, r, new(struct{}))
	if err == nil {
		c := d.call(r)
		d.opts.Gate.ChangedRoutinely(&c.caller, c.name, auth.Cluster())
	}
	respond(w, struct{}{}, err)
}

// forgetPassword refuses every password, which makes a browser drop the one that it has cached.
// It checks none, so this does not count as a failed login.
func forgetPassword(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("WWW-Authenticate", access.Challenge)
	refuse(w, http.StatusUnauthorized, "you are logged out", "open / to log in again")
}
