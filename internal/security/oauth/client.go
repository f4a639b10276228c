package oauth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/textio"
)

// maxCalls bounds the concurrent calls to the provider, which anybody can cause.
const maxCalls = 16

// ErrProvider means that the identity provider gave no usable response.
var ErrProvider = errors.New("the identity provider is unavailable")

// ClientConfig is the console's registration with the issuer.
type ClientConfig struct {
	ID         string
	SecretFile string // is read for each login; "": a public client
	Scopes     string // besides "openid", separated by spaces or commas
}

// Client gets tokens for browsers by OpenID Connect's authorization code flow with PKCE. It keeps
// nothing between calls, so one node can finish what another began. It is safe for concurrent use.
type Client struct {
	cfg    ClientConfig
	tokens *Verifier
	calls  chan struct{}
}

// NewClient returns a client of the verifier's issuer.
func NewClient(cfg ClientConfig, tokens *Verifier) *Client {
	return &Client{cfg, tokens, make(chan struct{}, maxCalls)}
}

// Name tells this client from those of other clusters, whose cookies a browser may hold too.
func (c *Client) Name() string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte(c.tokens.cfg.Issuer+" "+c.cfg.ID)))
}

// Attempt is what a browser keeps while it is at the provider.
type Attempt struct {
	Secret   string // PKCE's verifier
	Callback string // the redirect URI
}

// NewAttempt draws a secret.
func NewAttempt(callback string) Attempt { return Attempt{oauth2.GenerateVerifier(), callback} }

func (a Attempt) derive(purpose string) string {
	sum := sha256.Sum256([]byte(purpose + " " + a.Secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// State is the value that the provider returns with this attempt's code.
func (a Attempt) State() string { return a.derive("state") }

// LoginURL returns where the browser logs in. Its error wraps ErrProvider.
func (c *Client) LoginURL(ctx context.Context, a Attempt) (to string, err error) {
	err = c.call(ctx, func(_ context.Context, p provider) error {
		to = c.config(p, a).AuthCodeURL(a.State(), oauth2.S256ChallengeOption(a.Secret), oidc.Nonce(a.derive("nonce")))
		return nil
	})
	return to, err
}

// Issued are the tokens of a login.
type Issued struct {
	Login string // the one that the verifier accepts
	ID    string // which may be the same; "" if it would be a login as somebody else
}

// Redeem exchanges an attempt's code.
func (c *Client) Redeem(ctx context.Context, a Attempt, code string, now func() time.Time) (Issued, error) {
	var issued *oauth2.Token
	err := c.call(ctx, func(ctx context.Context, p provider) (err error) {
		issued, err = c.exchange(ctx, c.config(p, a), code, a)
		return err
	})
	if err != nil {
		return Issued{}, err
	}
	idToken, _ := issued.Extra("id_token").(string)
	keys, rules := &signedBy{tokens: c.tokens, now: now()}, &oidc.Config{ClientID: c.cfg.ID, SupportedSigningAlgs: asymmetric, Now: now}
	id, err := oidc.NewVerifier(c.tokens.cfg.Issuer, keys, rules).Verify(ctx, idToken)
	if err != nil {
		return Issued{}, fmt.Errorf("the ID token is refused: %.200w", cmp.Or(keys.err, err))
	}
	if id.Nonce != a.derive("nonce") {
		return Issued{}, errors.New("the ID token belongs to another login")
	}
	login, err := c.choose(ctx, issued.AccessToken, idToken, now())
	if err != nil {
		return Issued{}, err
	}
	if c.isAnotherIdentity(ctx, login, idToken, now()) {
		return Issued{Login: login}, nil
	}
	return Issued{Login: login, ID: idToken}, nil
}

// isAnotherIdentity reports whether the nodes accept an ID token with another name or other groups than the login
// has. The user must not get such a token, because it could escape a deny.
func (c *Client) isAnotherIdentity(ctx context.Context, login, id string, now time.Time) bool {
	other, err := c.tokens.Verify(ctx, id, now)
	if err != nil {
		return false
	}
	who, err := c.tokens.Verify(ctx, login, now)
	if err != nil || who.User != other.User {
		return true
	}
	if other.Groups == nil { // it gets every group's deny
		return false
	}
	return who.Groups == nil || !slices.Equal(who.Groups, other.Groups)
}

// choose returns the access token or, if that is meant for somebody else, the ID token.
func (c *Client) choose(ctx context.Context, access, id string, now time.Time) (string, error) {
	_, accessErr := c.tokens.Verify(ctx, access, now)
	if accessErr == nil {
		return access, nil
	}
	if !isForOthers(accessErr) {
		return "", fmt.Errorf("the access token is refused: %w", accessErr)
	}
	_, idErr := c.tokens.Verify(ctx, id, now)
	if idErr == nil {
		return id, nil
	}
	advice := "compare the provider's settings with the --oauth flags"
	if errors.Is(idErr, jwt.ErrTokenInvalidAudience) {
		advice = fmt.Sprintf("have the provider put one of --oauth-audience into the access token, or add %q to that setting", c.cfg.ID)
	}
	return "", fmt.Errorf("the access token is refused (%w), and so is the ID token (%w): %s", accessErr, idErr, advice)
}

// isForOthers reports whether an error of Verify shows a token that was not made for this cluster. A token
// that was, and has an unverified name or unreadable groups, must not be replaced by one that is silent about that.
func isForOthers(err error) bool {
	foreign := []error{
		jwt.ErrTokenMalformed, errCritical, errUnknownKey, jwt.ErrTokenSignatureInvalid,
		jwt.ErrTokenRequiredClaimMissing, jwt.ErrTokenInvalidIssuer, jwt.ErrTokenInvalidAudience,
	}
	_, unnamed := errors.AsType[*unnamedError](err)
	return unnamed || slices.ContainsFunc(foreign, func(kind error) bool { return errors.Is(err, kind) })
}

func (c *Client) exchange(ctx context.Context, cfg *oauth2.Config, code string, a Attempt) (_ *oauth2.Token, err error) {
	if c.cfg.SecretFile == "" {
		cfg.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	} else if cfg.ClientSecret, err = ReadSecret(c.cfg.SecretFile); err != nil {
		return nil, err
	}
	issued, err := cfg.Exchange(ctx, code, oauth2.VerifierOption(a.Secret))
	refused, responded := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case responded && refused.ErrorCode != "" && refused.Response.StatusCode < http.StatusInternalServerError:
		return nil, fmt.Errorf("the identity provider refused the code: %.200s", strings.TrimSpace(refused.ErrorCode+" "+refused.ErrorDescription))
	case responded:
		return nil, fmt.Errorf("%w: its token endpoint responded with %s", ErrProvider, refused.Response.Status)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrProvider, err)
	}
	return issued, nil
}

// ReadSecret reads a ClientConfig.SecretFile.
func ReadSecret(file string) (string, error) {
	text, err := textio.ReadSecret(file)
	secret := strings.TrimSpace(text)
	if err == nil && secret == "" {
		err = errors.New("the file is empty")
	}
	if err != nil {
		return "", fmt.Errorf("--oauth-console-secret-file: %w", err)
	}
	return secret, nil
}

func (c *Client) config(p provider, a Attempt) *oauth2.Config {
	scopes := splitScopes(c.cfg.Scopes)
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = slices.Insert(scopes, 0, oidc.ScopeOpenID)
	}
	return &oauth2.Config{ClientID: c.cfg.ID, RedirectURL: a.Callback, Scopes: scopes, Endpoint: oauth2.Endpoint{AuthURL: p.Login, TokenURL: p.Token}}
}

// provider has the endpoints in an issuer's discovery document.
type provider struct {
	Login  string `json:"authorization_endpoint"`
	Token  string `json:"token_endpoint"`
	Logout string `json:"end_session_endpoint"`
}

// call reads the discovery document, and runs f with a context that the libraries take their HTTP client from.
func (c *Client) call(ctx context.Context, f func(context.Context, provider) error) error {
	ctx, cancel := dial.WithTimeout(ctx, 2*fetchTimeout)
	defer cancel()
	select {
	case c.calls <- struct{}{}:
		defer func() { <-c.calls }()
	case <-ctx.Done():
		return fmt.Errorf("%w: too many logins are waiting for it", ErrProvider)
	}
	client, err := newHTTPClient(c.tokens.cfg.CA)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrProvider, err)
	}
	ctx = oidc.ClientContext(ctx, client)
	var p provider
	discovered, err := oidc.NewProvider(ctx, c.tokens.cfg.Issuer)
	if err == nil {
		err = discovered.Claims(&p)
	}
	if err == nil {
		err = cmp.Or(CheckWebURL(p.Login), CheckWebURL(p.Token))
	}
	if err != nil {
		return fmt.Errorf("%w: read its endpoints below --oauth-issuer: %.300w", ErrProvider, err)
	}
	return f(ctx, p)
}

// signedBy is an oidc.KeySet with the keys of a Verifier, for one token.
type signedBy struct {
	tokens *Verifier
	now    time.Time
	err    error // which oidc does not wrap
}

func (s *signedBy) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	if _, err := s.tokens.authenticate(ctx, token, s.now); err != nil {
		s.err = reason(err)
		return nil, s.err
	}
	return base64.RawURLEncoding.DecodeString(strings.Split(token, ".")[1])
}
