package oauth

import (
	"cmp"
	"fmt"
	"strings"
)

// unnamedError refuses a token that lacks the claim with the user's name.
type unnamedError struct{ claim, detail string }

func (e *unnamedError) Error() string {
	return fmt.Sprintf("token has no claim %q%s", e.claim, e.detail)
}

// namingClaim returns the claim that names a token's user.
//
// Only a service gets Config.FallbackClaim. A person could otherwise ask for a token without the first claim,
// and leave the denies of that name behind.
func (c *Config) namingClaim(claims map[string]any) (string, error) {
	first := cmp.Or(c.Claim, "sub")
	switch {
	case textOf(claims, first) != "":
		return first, nil
	case c.FallbackClaim == "" && isService(claims):
		return "", &unnamedError{first, ": to name services by another claim, set --oauth-fallback-claim"}
	case c.FallbackClaim == "":
		return "", &unnamedError{first, ""}
	case !isService(claims):
		return "", &unnamedError{first, ", and --oauth-fallback-claim names only services: ask for the scope that has this claim"}
	case textOf(claims, c.FallbackClaim) == "":
		return "", &unnamedError{first, fmt.Sprintf(" or %q", c.FallbackClaim)}
	}
	return c.FallbackClaim, nil
}

// userOf returns the name of a token's user. With Config.FallbackClaim, the first claim's names must be addresses
// and the second's must not, so no name can come from both.
func (c *Config) userOf(claims map[string]any) (string, error) {
	claim, err := c.namingClaim(claims)
	if err != nil {
		return "", err
	}
	name := textOf(claims, claim)
	switch {
	case isUnverified(claims, claim):
		return "", fmt.Errorf("token's claim %q is not verified, so it names nobody: verify it at the provider", claim)
	case c.FallbackClaim == "":
	case claim == c.FallbackClaim && isAddress(name):
		return "", fmt.Errorf("token's claim %q is an address, and could be a person's name: choose another --oauth-fallback-claim", claim)
	case claim != c.FallbackClaim && !isAddress(name):
		return "", fmt.Errorf("token's claim %q is no address such as name@example.com, and could be a service's name: choose another --oauth-claim, or remove --oauth-fallback-claim", claim)
	}
	return name, nil
}

func textOf(claims map[string]any, claim string) string {
	text, _ := claims[claim].(string)
	return text
}

// isAddress reports whether a name has a domain with a dot. Auth0's CLIENT@clients has none.
func isAddress(name string) bool {
	_, domain, found := strings.CutLast(name, "@")
	return found && strings.Contains(domain, ".")
}

// isUnverified reports whether the issuer disowns a claim, as email_verified does for email.
func isUnverified(claims map[string]any, claim string) bool {
	verdicts := []string{claim + "_verified"}
	if claim == "email" {
		verdicts = append(verdicts, "xms_edov") // Microsoft Entra ID's
	}
	for _, name := range verdicts {
		verdict, present := claims[name]
		if present && verdict != true && verdict != "true" { // Amazon Cognito sends a text for federated users
			return true
		}
	}
	return false
}

// isService reports whether a token shows that a client has got it for itself, and not for a person.
func isService(claims map[string]any) bool {
	subject := strings.TrimSuffix(textOf(claims, "sub"), "@clients") // Auth0
	if subject == "" {
		return claims["sub"] == nil && textOf(claims, "client_id") != ""
	}
	// The client is the subject (RFC 9068, 2.2). Okta calls it cid.
	for _, client := range []string{"client_id", "azp", "cid"} {
		if textOf(claims, client) == subject {
			return true
		}
	}
	// At Microsoft Entra ID, an application's sub is its oid. So is a customer's in a B2C tenant.
	hasLoggedIn := claims["auth_time"] != nil || claims["scp"] != nil
	isApplication := textOf(claims, "oid") == subject && !hasLoggedIn
	return isApplication || claims["idtyp"] == "app" || claims["clientHost"] != nil // the last is Keycloak's
}
