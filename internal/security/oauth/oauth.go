// Package oauth verifies JSON Web Tokens with the keys of a JWKS endpoint, and gets them for browsers.
//
// A node fetches the keys every five minutes and when it meets an unknown key, and keeps them on disk.
// While the issuer is down, a token with an unknown key gets a failure that clients retry.
package oauth

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/MicahParks/keyfunc/v3"
	"github.com/golang-jwt/jwt/v5"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/security/pki"
)

const (
	refreshEvery = 5 * time.Minute
	retryEvery   = 15 * time.Second
	// refreshPause is the least time between two fetches: anybody can send a token with an unknown key id.
	refreshPause = 2 * time.Second
	fetchTimeout = 5 * time.Second
	clockSkew    = 30 * time.Second // for "nbf" alone: expiry is exact
)

// ErrNoKeys means that a token cannot be judged until the issuer answers. The client should retry.
var ErrNoKeys = errors.New("the keys of the token issuer could not be fetched yet")

// errCritical refuses every critical extension (RFC 7515, 4.1.11), because none is supported.
var errCritical = errors.New(`token has an unsupported "crit" header`)

var errUnknownKey = errors.New("token is not signed with a key of the issuer")

// Config says which tokens are valid. It needs JWKSURL, Issuer, and Audience or AnyAudience.
type Config struct {
	JWKSURL     string
	Issuer      string
	Audience    string // separated by commas; a token must be for one of them
	AnyAudience bool   // the audience is not checked
	CA          string // file of the CAs that verify JWKSURL; default: the system's
	Board       *jobs.Board

	Claim         string // that names the user; default "sub"
	FallbackClaim string // that names a service without Claim; "": it is refused

	GroupsClaim        string // that names the user's groups; "": they are not read
	GroupsScopes       string // without which that claim is incomplete, separated by spaces or commas
	TrustMissingGroups bool   // a token without that claim has no groups
}

// Verifier is safe for concurrent use.
type Verifier struct {
	cfg     Config
	cache   string
	log     *slog.Logger
	client  *http.Client  // belongs to Run
	timeout time.Duration // of a fetch
	pause   time.Duration // refreshPause, but in tests

	keys   atomic.Pointer[keyfunc.Keyfunc]
	outage atomic.Bool        // the last fetch brought no key set
	wanted chan chan struct{} // requests for a fetch; Run closes each after the attempt
}

// New returns a verifier with the keys that the file cache has from an earlier run, so that a
// node can start while the issuer is down. Run fetches new ones.
func New(cfg Config, cache string, log *slog.Logger) (*Verifier, error) {
	v := &Verifier{cfg: cfg, cache: cache, log: log, pause: refreshPause, wanted: make(chan chan struct{}, 1024)}
	if err := v.loadClient(); err != nil {
		return nil, err
	}
	if text, err := os.ReadFile(cache); err == nil {
		if set, err := parseKeySet(text); err == nil && set.Source == v.source() {
			_ = v.adopt(set) // it is fetched anyway
		}
	}
	return v, nil
}

// loadClient reads Config.CA. After an error the previous client stays in use.
func (v *Verifier) loadClient() error {
	client, err := newHTTPClient(v.cfg.CA)
	if err == nil {
		v.client, v.timeout = client, fetchTimeout
	}
	return err
}

// Run keeps the keys current until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	var waiting []chan struct{}
	for failed := false; ; {
		for len(v.wanted) > 0 {
			waiting = append(waiting, <-v.wanted)
		}
		err := errors.Join(v.loadClient(), v.refresh(ctx))
		if err != nil && !failed && ctx.Err() == nil {
			v.log.Warn("cannot fetch the token issuer's keys; keeping the known ones", "do", "check --oauth-jwks-url and --oauth-ca", "err", err)
		}
		jobs.TokenKeys.Note(v.cfg.Board, nil, err)
		next := refreshEvery
		if failed = err != nil; failed {
			next = retryEvery
		}
		for _, done := range waiting {
			close(done)
		}
		waiting = nil
		earliest := time.After(v.pause)
		select {
		case <-ctx.Done():
		case <-time.After(next):
		case done := <-v.wanted:
			waiting = append(waiting, done)
		}
		select {
		case <-ctx.Done():
			return
		case <-earliest:
		}
	}
}

func (v *Verifier) refresh(ctx context.Context) error {
	var set keySet
	text, err := v.fetch(ctx)
	if err == nil {
		set, err = parseKeySet(text)
	}
	if err == nil {
		err = v.adopt(set)
	}
	if v.outage.Store(err != nil); err != nil {
		return err
	}
	set.Source = v.source()
	if text, err = json.Marshal(set); err != nil {
		return err
	}
	return pki.WriteFile(v.cache, text)
}

// source marks the cache, so that the keys of a former issuer do not verify tokens.
func (v *Verifier) source() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(v.cfg.Issuer+" "+v.cfg.JWKSURL)))
}

func (v *Verifier) fetch(ctx context.Context) ([]byte, error) {
	ctx, cancel := dial.WithTimeout(ctx, v.timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, v.cfg.JWKSURL, nil)
	if err != nil {
		return nil, err
	}
	if req.URL.Scheme == "file" {
		return os.ReadFile(req.URL.Path)
	}
	resp, err := v.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the JWKS endpoint answered %s", resp.Status)
	}
	return io.ReadAll(resp.Body)
}

func (v *Verifier) adopt(set keySet) error {
	keys, err := set.keyfunc()
	if err != nil {
		return fmt.Errorf("read the key set: %w", err)
	}
	v.keys.Store(&keys)
	return nil
}

// asymmetric leaves out "none", and HMAC, which could be keyed with a public key.
var asymmetric = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// Bearer is whom a valid token stands for.
type Bearer struct {
	User    string
	Groups  []string // sorted; nil if they are unknown, or without Config.GroupsClaim
	Expires time.Time
	// ID is a digest of the token without its signature, which anybody can rewrite into another valid one.
	ID string
}

// ReadsGroups reports whether tokens name groups. A nil Verifier reads none.
func (v *Verifier) ReadsGroups() bool { return v != nil && v.cfg.GroupsClaim != "" }

// Verify checks a token's signature, issuer, audience and lifetime, and returns its user. A token
// with an unknown key waits for the keys to be fetched again, and gets ErrNoKeys if that fails.
func (v *Verifier) Verify(ctx context.Context, token string, now time.Time) (Bearer, error) {
	claims, err := v.authenticate(ctx, token, now)
	if err == nil && !v.cfg.AnyAudience {
		err = checkAudience(claims, v.cfg.Audience)
	}
	if err != nil {
		return Bearer{}, reason(err)
	}
	exp, err := claims.GetExpirationTime()
	if err != nil || !now.Before(exp.Time) {
		return Bearer{}, jwt.ErrTokenExpired
	}
	user, err := v.cfg.userOf(claims)
	if err != nil {
		return Bearer{}, err
	}
	signed, _, _ := strings.CutLast(token, ".")
	who := Bearer{User: user, Expires: exp.Time, ID: fmt.Sprintf("%.16x", sha256.Sum256([]byte(signed)))}
	if v.ReadsGroups() {
		if who.Groups, err = v.cfg.groupsOf(claims); err != nil {
			return Bearer{}, err
		}
	}
	return who, nil
}

// authenticate checks a token's signature and issuer, and its lifetime with some leeway.
func (v *Verifier) authenticate(ctx context.Context, token string, now time.Time) (jwt.MapClaims, error) {
	claims, unknownKey, err := v.parse(token, now)
	if unknownKey {
		current := v.awaitFetch(ctx)
		if claims, unknownKey, err = v.parse(token, now); unknownKey && !current {
			err = ErrNoKeys
		}
	}
	return claims, err
}

// parse also reports whether newer keys could verify the token. Without a key id, only a wrong
// signature shows that.
func (v *Verifier) parse(token string, now time.Time) (claims jwt.MapClaims, unknownKey bool, err error) {
	claims = jwt.MapClaims{}
	unnamed := false
	key := func(t *jwt.Token) (any, error) {
		if _, critical := t.Header["crit"]; critical {
			return nil, errCritical
		}
		keys := v.keys.Load()
		if keys == nil {
			unknownKey = true
			return nil, ErrNoKeys
		}
		key, err := (*keys).Keyfunc(t)
		unknownKey, unnamed = err != nil, t.Header["kid"] == nil
		return key, err
	}
	_, err = jwt.ParseWithClaims(token, claims, key,
		jwt.WithValidMethods(asymmetric), jwt.WithIssuer(v.cfg.Issuer),
		jwt.WithExpirationRequired(), jwt.WithLeeway(clockSkew), jwt.WithTimeFunc(func() time.Time { return now }))
	unverified := errors.Is(err, jwt.ErrTokenSignatureInvalid) || errors.Is(err, jwt.ErrTokenUnverifiable)
	return claims, unknownKey || unnamed && unverified, err
}

// unverifiedClaims returns what a token says, whoever has made it.
func unverifiedClaims(token string) (jwt.MapClaims, error) {
	claims := jwt.MapClaims{}
	_, _, err := jwt.NewParser().ParseUnverified(token, claims)
	return claims, err
}

var errNoAudience = fmt.Errorf("%w: aud", jwt.ErrTokenRequiredClaimMissing)

// audiencesOf returns whom a token is for.
func audiencesOf(claims jwt.MapClaims) []string {
	if client, ok := claims["client_id"].(string); ok && claims["aud"] == nil && claims["token_use"] == "access" {
		return []string{client} // Amazon Cognito's access tokens have this in place of "aud"
	}
	named, _ := claims.GetAudience() // a malformed claim names nobody
	return named
}

// AudiencePattern matches one audience in a list. Commas separate them, except between the parts of a distinguished name.
const AudiencePattern = distinguishedPart + `(?:, *` + distinguishedPart + `)*|[^,\s][^,\n]*`

const distinguishedPart = `[\w.-]+=(?:\\.|[^,\n])*`

var audienceItem = regexp.MustCompile(AudiencePattern)

// checkAudience requires a token for one of the audiences in a list.
func checkAudience(claims jwt.MapClaims, list string) error {
	named := audiencesOf(claims)
	if len(named) == 0 {
		return errNoAudience
	}
	if slices.Contains(named, list) { // a single audience may contain commas
		return nil
	}
	for _, audience := range audienceItem.FindAllString(list, -1) {
		if slices.Contains(named, strings.TrimSpace(audience)) {
			return nil
		}
	}
	return jwt.ErrTokenInvalidAudience
}

// awaitFetch reports whether the keys were fetched again. It does not wait while too many others do.
func (v *Verifier) awaitFetch(ctx context.Context) bool {
	done := make(chan struct{})
	select {
	case v.wanted <- done:
	default:
		return false
	}
	select {
	case <-done:
		return !v.outage.Load()
	case <-ctx.Done():
		return false
	}
}

// reason returns an error that quotes nothing of the token.
func reason(err error) error {
	for _, known := range []error{
		ErrNoKeys, errCritical, errNoAudience, jwt.ErrTokenExpired, jwt.ErrTokenNotValidYet, jwt.ErrTokenInvalidIssuer, jwt.ErrTokenInvalidAudience,
		jwt.ErrTokenRequiredClaimMissing, jwt.ErrTokenSignatureInvalid,
	} {
		if errors.Is(err, known) {
			return known
		}
	}
	if errors.Is(err, jwt.ErrTokenUnverifiable) {
		return errUnknownKey
	}
	return jwt.ErrTokenMalformed
}
