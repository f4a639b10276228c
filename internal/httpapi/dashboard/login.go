package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// The page makes every step of a login with a POST of JSON, which no other site can forge. It also
// navigates by itself, so no route redirects.

func (d *Dashboard) httpAccess() access.HTTP { return access.HTTP{Gate: d.opts.Gate} }

func (d *Dashboard) loginRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/dashboard/logout", d.guard(d.logout))
	mux.HandleFunc("GET /ui/forget-password", d.guard(forgetPassword))
	mux.HandleFunc("POST /api/dashboard/login", d.guard(d.login))
}

type loginRequest struct {
	Console access.Console `json:"console"`
	// Page begins a login: it is where the browser will return to, below /ui/.
	Page string `json:"page"`
	// State and Code finish one: they are what the provider sent to /ui/callback.
	State string `json:"state"`
	Code  string `json:"code"`
}

type loginResponse struct {
	Provider string `json:"provider,omitempty"` // the URL to open next
	Page     string `json:"page"`
}

func (d *Dashboard) login(w http.ResponseWriter, r *http.Request) {
	var in loginRequest
	var out loginResponse
	h, err := d.httpAccess(), readBody(w, r, &in)
	switch {
	case err != nil:
	case !h.SignsOn():
		err = unknownError{errors.New("this node offers no single sign-on (--oauth-console-client-id)")}
	case in.Code == "":
		out.Provider, err = h.BeginSignOn(w, r, in.Console, in.Page)
	default:
		out.Page, err = h.FinishSignOn(w, r, in.Console, in.State, in.Code)
	}
	switch {
	case errors.As(err, new(*access.LoginError)):
		refuse(w, http.StatusForbidden, err.Error(), "")
	case errors.Is(err, access.ErrUnavailable):
		refuse(w, http.StatusServiceUnavailable, err.Error(), "retry, or log in with a password")
	default:
		respond(w, out, err)
	}
}

// passwordLogoutTimeout is short, because the browser forgets the password only afterwards.
const passwordLogoutTimeout = 3 * time.Second

type logoutResponse struct {
	Provider string `json:"provider,omitempty"` // where the browser can end its session with the provider
	Warning  string `json:"warning,omitempty"`
}

// logout withdraws the token of a single sign-on. For a password it notifies the user's consoles on all nodes: a
// browser sends that with each request, until forgetPassword.
func (d *Dashboard) logout(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Console access.Console `json:"console"`
	}
	if err := readBody(w, r, &in); err != nil {
		respond(w, nil, err)
		return
	}
	var out logoutResponse
	var err error
	c := d.call(r)
	w.Header().Set("Content-Type", "application/json")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), actionTimeout) // the user may close the tab
	defer cancel()
	var remains string
	if h := d.httpAccess(); h.SignedOn(r) {
		// The browser deletes the token at once, however long etcd and the provider take.
		h.ForgetSignOn(w, r, in.Console)
		w.Header().Set("X-Accel-Buffering", "no")
		_ = http.NewResponseController(w).Flush() // the token is withdrawn also if the client has gone
		out.Provider, err = h.SignOff(ctx, r, in.Console, &c.caller)
		remains = "This browser has deleted its token, but a copy of it would be valid until it expires: "
	} else if c.caller.Mechanism == auth.Plain {
		storing, stop := context.WithTimeout(ctx, passwordLogoutTimeout)
		defer stop()
		err = d.opts.Gate.LogOutPassword(storing, &c.caller)
		remains = "If you have logged in to other nodes' consoles, close the browser, because they were not notified: "
	}
	if err != nil {
		out.Warning = remains + c.audit(auth.Cluster(), "", err).Error()
	} else {
		d.opts.Gate.ChangedRoutinely(&c.caller, c.name, auth.Cluster())
	}
	body, _ := json.Marshal(out) // it has only strings
	w.Write(body)                // an error means that the client has gone
}

// forgetPassword refuses every password, which makes a browser drop the one that it has cached.
// It checks none, so this does not count as a failed login.
func forgetPassword(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("WWW-Authenticate", access.Challenge)
	refuse(w, http.StatusUnauthorized, "you are logged out", "open / to log in again")
}
