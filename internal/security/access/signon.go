package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/oauth"
)

// Single sign-on puts a token into a browser's cookie, where it counts as if it were in the Authorization
// header. Nodes keep no sessions, so a login holds on all of them and needs no etcd. Only a logout is stored.

const (
	maxPage = 1 << 10 // bytes of the page that a login returns to
	// maxPlainToken is the longest token that is not packed. Nodes of 0.5.0 read only those.
	maxPlainToken = 3 * cookieBytes
)

// Console is the URL of the console as a browser sees it, which ends in a slash. A proxy may have given it
// a host and a path that the node does not know. It is not trusted: it only affects its sender's cookies, and
// the provider compares it with the registered redirect URIs.
type Console struct{ url *url.URL }

// UnmarshalText implements encoding.TextUnmarshaler.
func (c *Console) UnmarshalText(text []byte) error {
	u, err := url.Parse(string(text))
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || len(text) > maxPage || text[len(text)-1] != '/' {
		return errors.New("console must be a URL such as https://HOST:PORT/")
	}
	c.url = u
	return nil
}

func (c Console) path() string {
	if c.url == nil {
		return "/"
	}
	return c.url.EscapedPath()
}

func (c Console) text() string {
	if c.url == nil {
		return ""
	}
	return c.url.String()
}

// SignsOn reports whether the console offers single sign-on.
func (h HTTP) SignsOn() bool { return h.Gate != nil && h.Gate.opts.SignOn != nil }

// ChallengeFor returns WWW-Authenticate for a refused request. The console's own requests must not make the browser
// ask for a password if it has a login page for single sign-on, or has to say that a password is no longer valid.
func (h HTTP) ChallengeFor(r *http.Request) string {
	fromConsole := r.Header.Get("Sec-Fetch-Site") == "same-origin" && r.Header.Get("Sec-Fetch-Mode") != "navigate"
	if fromConsole && (h.SignsOn() || r.Header.Get("Authorization") != "") {
		return `Bearer realm="raftsman"`
	}
	return Challenge
}

// BeginSignOn returns the provider's URL for the browser. FinishSignOn will return page. The errors of
// both are a *LoginError, or wrap ErrUnavailable. Both need SignsOn.
func (h HTTP) BeginSignOn(w http.ResponseWriter, r *http.Request, at Console, page string) (string, error) {
	if from, err := h.origin(r); err != nil || !from.Encrypted || at.url == nil || at.url.Scheme != "https" {
		return "", &LoginError{"single sign-on needs HTTPS, from the browser to the node"}
	}
	attempt := oauth.NewAttempt(at.url.String() + "ui/callback")
	to, err := h.Gate.opts.SignOn.LoginURL(r.Context(), attempt)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return to, h.keepAttempt(w, r, at, attempt, page)
}

// FinishSignOn takes what the provider sent the browser back with, and logs the browser in.
func (h HTTP) FinishSignOn(w http.ResponseWriter, r *http.Request, at Console, state, code string) (page string, err error) {
	g := h.Gate
	from, err := h.origin(r)
	if err != nil {
		return "", err
	}
	c := from.Caller(auth.Anonymous, auth.OAuthBearer)
	attempt, page, begun := h.takeAttempt(w, r, at, state)
	if !from.Encrypted || !begun {
		return "", g.finish(&c, errors.New("this browser did not begin this login, or took too long: log in again"))
	}
	issued, err := g.opts.SignOn.Redeem(r.Context(), attempt, code, g.opts.Now)
	if errors.Is(err, oauth.ErrProvider) || errors.Is(err, oauth.ErrNoKeys) {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if err == nil {
		err = g.token(r.Context(), &c, "", issued.Login)
	}
	if err := g.finish(&c, err); err != nil {
		return "", err
	}
	return page, h.keepTokens(w, r, at, issued, c.Expires.Sub(g.opts.Now()))
}

// keepTokens has the browser store the token of its login, and the ID token for the provider's logout.
func (h HTTP) keepTokens(w http.ResponseWriter, r *http.Request, at Console, issued oauth.Issued, lifetime time.Duration) error {
	login := issued.Login
	if len(login) > maxToken {
		return errTokenTooLong
	}
	if len(login) > maxPlainToken {
		login = pack(login, "")
	}
	if err := h.cookie("login").set(w, r, at, login, lifetime); err != nil {
		return err
	}
	id := pack(issued.ID, issued.Login)
	if len(id) > cookieBytes { // the login matters more than the link, and proxies bound the header
		id = ""
	}
	return h.cookie("id").set(w, r, at, id, lifetime)
}

// loginToken returns the token that keepTokens has stored for the login.
func (h HTTP) loginToken(r *http.Request) string { return unpack(h.cookie("login").get(r), "") }

// SignedOn reports whether a request's credential is the cookie of FinishSignOn.
func (h HTTP) SignedOn(r *http.Request) bool {
	return h.SignsOn() && r.Header.Get("Authorization") == "" && h.cookie("login").get(r) != ""
}

// ForgetSignOn deletes the browser's tokens, and any that it has for the host's root, which would count next.
func (h HTTP) ForgetSignOn(w http.ResponseWriter, r *http.Request, at Console) {
	for _, c := range []cookie{h.cookie("login"), h.cookie("id")} {
		c.clear(w, r, at, 0)
		if at.path() != "/" && len(r.CookiesNamed(c.part(0))) > 1 {
			c.clear(w, r, Console{}, 0)
		}
	}
}

// SignOff withdraws the tokens of a caller who is SignedOn, and returns the URL of the provider's own logout, or "".
func (h HTTP) SignOff(ctx context.Context, r *http.Request, at Console, c *auth.Caller) (string, error) {
	g := h.Gate
	err := g.withdraw(ctx, c)
	// The URL may show the ID token to the browser's history, so it must not remain a login either.
	idToken := unpack(h.cookie("id").get(r), h.loginToken(r))
	var holder auth.Caller
	isAnotherLogin := g.token(ctx, &holder, "", idToken) == nil && holder.Token != c.Token
	if err == nil && isAnotherLogin {
		err = g.withdraw(ctx, &holder)
	}
	return g.opts.SignOn.LogoutURL(ctx, idToken, at.text()), err
}

func (g *Gate) withdraw(ctx context.Context, c *auth.Caller) error {
	return g.opts.LogOut(ctx, c.Token, auth.Logout{Principal: c.Principal, Expires: c.Expires.UTC()}, g.opts.Now())
}

func (h HTTP) cookie(purpose string) cookie {
	return cookie("__Secure-raftsman-" + h.Gate.opts.SignOn.Name() + "-" + purpose)
}
