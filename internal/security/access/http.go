package access

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/sasl"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// Headers that count only from a node or a gateway. Their values are JSON in base64.
const (
	// HeaderCaller is the auth.Caller that a node has authenticated.
	HeaderCaller = "Raftsman-Caller"
	// HeaderOrigin is the Origin of a request that a gateway passes on with the client's own
	// Authorization and Cookie headers.
	HeaderOrigin = "Raftsman-Origin"
)

// Challenge is the value of WWW-Authenticate that makes a browser ask for a password.
const Challenge = `Basic realm="raftsman", charset="UTF-8"`

const httpLoginTimeout = 10 * time.Second

// Need is what an HTTP route requires of its caller.
type Need int

// Needs.
const (
	NeedLogin    Need = iota + 1
	NeedDescribe      // Describe on the cluster
	NeedAlter         // Alter on the cluster
	NeedSuper         // a superuser
	NeedTrust         // a superuser, also in report-only mode: the route hands out credentials
)

// HTTP authenticates the requests of one port.
type HTTP struct {
	Gate      *Gate // nil: security is off
	Anonymous bool  // callers without credentials are served
}

// Identify returns the caller of a request. The error is a *LoginError, or wraps ErrUnavailable.
func (h HTTP) Identify(r *http.Request) (auth.Caller, error) {
	g := h.Gate
	if g == nil {
		return h.peer(r).Caller(auth.Anonymous, ""), nil
	}
	if value := r.Header.Get(HeaderCaller); value != "" && g.trusts(h.peer(r)) {
		text, _ := base64.StdEncoding.DecodeString(value) // then it is not JSON either
		return g.asserted(text)
	}
	from, err := h.origin(r)
	if err != nil {
		return auth.Caller{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), httpLoginTimeout)
	defer cancel()
	if r.Header.Get("Authorization") == "" && !h.SignedOn(r) {
		return g.Implicit(ctx, from)
	}
	c, err := h.credentials(ctx, r, from)
	return c, g.finish(&c, err)
}

// MayIdentify reports whether a request has credentials, or needs none.
func (h HTTP) MayIdentify(r *http.Request) bool {
	return r.Header.Get("Authorization") != "" || h.SignedOn(r) || h.peer(r).Known()
}

// peer describes the other end of a request's connection.
func (h HTTP) peer(r *http.Request) Origin {
	return NewOrigin(EntryHTTP, r.RemoteAddr, tlsnet.PeerOfRequest(r.Context()), h.Anonymous)
}

// origin is peer, or the client of a gateway.
func (h HTTP) origin(r *http.Request) (Origin, error) {
	from := h.peer(r)
	if value := r.Header.Get(HeaderOrigin); value != "" && h.Gate.trusts(from) {
		text, _ := base64.StdEncoding.DecodeString(value)
		if from = (Origin{}); json.Unmarshal(text, &from) != nil {
			return from, &LoginError{"the gateway sent a malformed " + HeaderOrigin}
		}
	}
	return from, nil
}

func (h HTTP) credentials(ctx context.Context, r *http.Request, from Origin) (auth.Caller, error) {
	g, c := h.Gate, from.Caller(auth.Anonymous, "")
	if !from.Encrypted {
		return c, errors.New("passwords and tokens are accepted only over TLS")
	}
	var err error
	if user, password, ok := r.BasicAuth(); ok {
		c.Mechanism = auth.Plain
		err = g.basic(ctx, &c, user, password)
	} else if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		c.Mechanism = auth.OAuthBearer
		err = g.token(ctx, &c, "", strings.TrimSpace(token))
	} else if h.SignedOn(r) {
		c.Mechanism = auth.OAuthBearer
		err = g.token(ctx, &c, "", h.loginToken(r))
	} else {
		err = errors.New("the Authorization header is neither Basic nor Bearer")
	}
	return c, err
}

// basic checks a login whose name may contain colons, although HTTP ends the name at the first. It tries each
// existing user that the credentials can name, the longest name first.
func (g *Gate) basic(ctx context.Context, c *auth.Caller, user, password string) error {
	var err error
	if policy, text := g.opts.Policy(), user+":"+password; policy != nil {
		for end := min(len(text)-1, auth.MaxUserName); end >= len(user); end-- {
			if text[end] != ':' {
				continue
			}
			if _, exists := policy.Users[text[:end]]; exists {
				if err = g.password(ctx, c, text[:end], text[end+1:]); !errors.Is(err, sasl.ErrCredentials) {
					return err
				}
			}
		}
	}
	if err != nil {
		return err
	}
	return g.password(ctx, c, user, password) // an unknown user takes as long to fail
}

// Admit is Identify, and a *DeniedError for a caller who lacks what a route needs.
func (h HTTP) Admit(r *http.Request, route string, need Need) (auth.Caller, error) {
	c, err := h.Identify(r)
	if err != nil {
		return c, err
	}
	switch g := h.Gate; {
	case need == NeedLogin || g.Super(&c):
		return c, nil
	case need == NeedDescribe:
		return c, g.Authorize(&c, route, auth.Describe, auth.Cluster())
	case need == NeedAlter:
		return c, g.Authorize(&c, route, auth.Alter, auth.Cluster())
	default:
		return c, g.deny(&c, route, &DeniedError{Principal: c.Principal}, need == NeedSuper && g.ReportOnly())
	}
}

// PassCaller makes a request to another node that of the caller in ctx.
func PassCaller(ctx context.Context, h http.Header) {
	setJSON(h, HeaderCaller, auth.CallerOf(ctx).Swapped())
}

// PassOrigin makes out, a gateway's request to a node, that of the client who sent in.
func PassOrigin(in *http.Request, out http.Header, anonymous bool) {
	out.Del(HeaderCaller)
	setJSON(out, HeaderOrigin, NewOrigin(EntryHTTPGateway, in.RemoteAddr, tlsnet.PeerOfRequest(in.Context()), anonymous))
	if value := in.Header.Get("Authorization"); value != "" {
		out.Set("Authorization", value)
	}
	if out["Cookie"] = in.Header["Cookie"]; fromOtherOrigin(in) {
		out.Del("Cookie")
	}
}

func setJSON(h http.Header, name string, value any) {
	text, err := json.Marshal(value)
	if err != nil { // a time beyond the year 9999: the node refuses the request
		text = []byte("?")
	}
	h.Set(name, base64.StdEncoding.EncodeToString(text))
}
