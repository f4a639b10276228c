package oauth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Results of a Finding.
const (
	OK      = "ok"
	Warning = "warning" // the token is accepted, perhaps with fewer rights than intended
	Failed  = "failed"
)

// Finding is what one check of a token has found.
type Finding struct {
	Check  string `json:"check"`
	Result string `json:"result"`
	Found  string `json:"found"`
	Do     string `json:"do,omitempty"`
}

func finding(check, result, found, do string) Finding {
	return Finding{Check: check, Result: result, Found: found, Do: do}
}

// Explain makes all checks of Verify, also after one has failed. Unlike Verify's errors, its findings quote
// the token's claims and the settings. A nil Verifier tells the settings that the token would need.
func (v *Verifier) Explain(ctx context.Context, token string, now time.Time) []Finding {
	claims, err := unverifiedClaims(token)
	if err != nil {
		return []Finding{finding("format", Failed, "this is no signed JSON Web Token",
			"check that you have copied all of it; if it is an opaque or encrypted access token, ask the provider for one with your own audience, or use the ID token")}
	}
	var cfg Config
	if v != nil {
		cfg = v.cfg
	}
	return []Finding{
		v.explainSignature(ctx, token, claims, now), cfg.explainIssuer(claims), cfg.explainAudience(claims),
		explainLifetime(claims, now), cfg.explainUser(claims), cfg.explainGroups(claims),
	}
}

func (v *Verifier) explainSignature(ctx context.Context, token string, claims jwt.MapClaims, now time.Time) Finding {
	const check = "signature"
	setKeys := "set --oauth-jwks-url to the jwks_uri in the provider's .well-known/openid-configuration"
	if v == nil {
		return finding(check, Failed, "this node takes no tokens", setKeys)
	}
	_, err := v.authenticate(ctx, token, now)
	if err == nil || errors.Is(err, jwt.ErrTokenInvalidClaims) { // claims are checked after the signature
		return finding(check, OK, "made with a key from --oauth-jwks-url", "")
	}
	err = reason(err)
	switch {
	case errors.Is(err, ErrNoKeys):
		return finding(check, Failed, err.Error(), "check --oauth-jwks-url and --oauth-ca; the node's log has the cause")
	case isForGraph(claims):
		return finding(check, Failed, "only Microsoft Graph can verify its tokens", "ask for the scope api://CLIENT-ID/.default")
	case errors.Is(err, errUnknownKey):
		return finding(check, Failed, err.Error(), setKeys)
	}
	return finding(check, Failed, err.Error(), "copy the whole token, and have the provider sign with RSA, ECDSA or EdDSA")
}

func isForGraph(claims jwt.MapClaims) bool {
	audience := textOf(claims, "aud")
	return audience == "00000003-0000-0000-c000-000000000000" || strings.HasPrefix(audience, "https://graph.microsoft.com")
}

func (c *Config) explainIssuer(claims jwt.MapClaims) Finding {
	const check = "issuer"
	issuer := textOf(claims, "iss")
	if issuer == "" {
		return finding(check, Failed, `the token has no claim "iss"`, "have the provider send it")
	}
	if issuer == c.Issuer {
		return finding(check, OK, issuer, "")
	}
	found := fmt.Sprintf("%q, but --oauth-issuer is %q", issuer, c.Issuer)
	if claims["ver"] == "1.0" && strings.HasSuffix(c.Issuer, "/v2.0") {
		return finding(check, Failed, found, "this is a v1 token of Microsoft Entra ID: set requestedAccessTokenVersion to 2 in the application's manifest")
	}
	return finding(check, Failed, found, fmt.Sprintf("if that is your provider, set --oauth-issuer to %q", issuer))
}

func (c *Config) explainAudience(claims jwt.MapClaims) Finding {
	const check = "audience"
	if c.AnyAudience {
		return finding(check, OK, "not checked, because of --oauth-any-audience", "")
	}
	named := audiencesOf(claims)
	if checkAudience(claims, c.Audience) == nil {
		return finding(check, OK, strings.Join(named, ", "), "")
	}
	if len(named) == 0 {
		return finding(check, Failed, `the token has no claim "aud"`, "have the provider send one of --oauth-audience")
	}
	found := fmt.Sprintf("%q, but --oauth-audience is %q", named, c.Audience)
	if isForGraph(claims) || named[0] == textOf(claims, "iss") {
		return finding(check, Failed, found, "this token is for the provider's own API: ask for one with your audience, or use the ID token")
	}
	return finding(check, Failed, found, fmt.Sprintf("have the provider send one of --oauth-audience, or add %q to it if that stands for this cluster", named[0]))
}

func explainLifetime(claims jwt.MapClaims, now time.Time) Finding {
	const check = "lifetime"
	end, endErr := claims.GetExpirationTime()
	start, startErr := claims.GetNotBefore()
	switch {
	case endErr != nil || startErr != nil || end == nil:
		return finding(check, Failed, `the token has no claim "exp", or a time that is no number`, "have the provider issue tokens that expire")
	case !now.Before(end.Time):
		return finding(check, Failed, "expired at "+end.UTC().Format(time.RFC3339), "get a new token, or correct the node's clock")
	case start != nil && now.Add(clockSkew).Before(start.Time):
		return finding(check, Failed, "not valid before "+start.UTC().Format(time.RFC3339), "correct the clock of the node or the provider")
	}
	return finding(check, OK, "valid until "+end.UTC().Format(time.RFC3339), "")
}

func (c *Config) explainUser(claims jwt.MapClaims) Finding {
	const check = "user"
	user, err := c.userOf(claims)
	if err != nil {
		found, do, _ := strings.Cut(err.Error(), ": ")
		return finding(check, Failed, found, cmp.Or(do, "ask for the scope that has this claim, or set --oauth-claim to one of "+namesIn(claims, isText)))
	}
	claim, _ := c.namingClaim(claims) // userOf has found it
	found := fmt.Sprintf("%s, from the claim %q", user, claim)
	if claim == "email" && claims["email_verified"] == nil && claims["xms_edov"] == nil {
		return finding(check, Warning, found+", which the token does not call verified", "unless only administrators can set addresses, choose another --oauth-claim")
	}
	return finding(check, OK, found, "")
}

func (c *Config) explainGroups(claims jwt.MapClaims) Finding {
	const check, denied = "groups", ", so every group's deny applies"
	lists := namesIn(claims, isList)
	if c.GroupsClaim == "" && lists != "" {
		return finding(check, Warning, "not read", "for ACLs with Group:NAME, set --oauth-groups-claim to one of "+lists)
	}
	if c.GroupsClaim == "" {
		return finding(check, OK, "not read, and the token has no list of them", "")
	}
	groups, err := c.groupsOf(claims)
	if err != nil {
		found, do, _ := strings.Cut(err.Error(), ": ")
		return finding(check, Failed, found, cmp.Or(do, "have the provider send a list of texts, or choose another --oauth-groups-claim"))
	}
	if scope := c.missingScope(claims); scope != "" {
		return finding(check, Warning, fmt.Sprintf("the token lacks the scope %q of --oauth-groups-scopes%s", scope, denied), "ask for that scope")
	}
	if listed, _ := listedGroups(claims, c.GroupsClaim); listed != nil {
		return finding(check, OK, fmt.Sprintf("%d, from the claim %q", len(groups), c.GroupsClaim), "")
	}
	missing := fmt.Sprintf("the token has no claim %q", c.GroupsClaim)
	trusted := "none: " + missing + ", and --oauth-trust-missing-groups is set"
	if groups != nil && lists != "" {
		return finding(check, Warning, trusted, "if this user has groups, no deny reaches them: set --oauth-groups-claim to one of "+lists)
	}
	if groups != nil {
		return finding(check, OK, trusted, "")
	}
	if c.TrustMissingGroups && isCompanion(claims) {
		return finding(check, Warning, missing+denied, "--oauth-trust-missing-groups does not cover this ID token: use the access token")
	}
	do := "ask for the scope that has this claim (for the console, --oauth-console-scopes)"
	if lists != "" {
		do += ", or set --oauth-groups-claim to one of " + lists
	}
	return finding(check, Warning, missing+denied, do+"; --oauth-trust-missing-groups is safe only if the claim needs no scope and only users without groups lack it")
}

// protocolClaims name neither a user nor groups.
var protocolClaims = []string{"iss", "aud", "jti", "nonce", "at_hash", "c_hash", "sid", "typ", "ver", "scope", "scp", "acr", "amr", "allowed-origins"}

// namesIn lists the claims whose values are of some kind. Lists may be nested.
func namesIn(claims map[string]any, wanted func(any) bool) string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		if wanted(claims[name]) && !slices.Contains(protocolClaims, name) {
			names = append(names, name)
		}
		inner, _ := claims[name].(map[string]any)
		for _, field := range slices.Sorted(maps.Keys(inner)) {
			if isList(inner[field]) && wanted(inner[field]) {
				names = append(names, name+"."+field)
			}
		}
	}
	return strings.Join(names, ", ")
}

func isText(value any) bool {
	_, ok := value.(string)
	return ok
}

func isList(value any) bool {
	_, ok := value.([]any)
	return ok
}
