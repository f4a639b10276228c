package oauth

import (
	"fmt"
	"slices"
	"strings"
)

// groupsOf returns the sorted groups in a token, whose claim is a list or one name. The result is nil if the
// token does not tell them all, which its holder can often bring about by asking for fewer scopes.
func (c *Config) groupsOf(claims map[string]any) ([]string, error) {
	groups, err := listedGroups(claims, c.GroupsClaim)
	if err != nil || c.missingScope(claims) != "" {
		return nil, err
	}
	hasLinks := claims["_claim_names"] != nil // the groups may be behind one, under another name
	mayBeElsewhere := hasLinks || isCompanion(claims)
	if groups == nil && c.TrustMissingGroups && !mayBeElsewhere {
		return []string{}, nil
	}
	return groups, nil
}

// isCompanion reports whether a token is an ID token that came with an access token. Providers choose the claims of
// the two separately, so the groups may be in the other one.
func isCompanion(claims map[string]any) bool {
	return claims["at_hash"] != nil || claims["typ"] == "ID" // the latter is Keycloak's
}

// listedGroups returns nil for a claim that is absent, null or an empty text.
func listedGroups(claims map[string]any, claim string) ([]string, error) {
	switch value := lookUp(claims, claim).(type) {
	case nil:
		// Microsoft Entra ID replaces more than 200 groups with a link, as OpenID Connect's distributed claims do.
		if elsewhere, _ := claims["_claim_names"].(map[string]any); elsewhere[claim] != nil || claim == "groups" && claims["hasgroups"] != nil {
			return nil, fmt.Errorf("token only links to its claim %q, probably because the user has too many groups: have the issuer send fewer", claim)
		}
		return nil, nil
	case string:
		if value == "" {
			return nil, nil
		}
		return []string{value}, nil
	case []any:
		if groups, ok := textsOf(value); ok {
			slices.Sort(groups)
			return slices.DeleteFunc(slices.Compact(groups), func(name string) bool { return name == "" }), nil
		}
	}
	return nil, fmt.Errorf("token's claim %q is not a list of names", claim)
}

// textsOf returns a list's items, and whether all of them are texts.
func textsOf(list []any) ([]string, bool) {
	texts := make([]string, len(list))
	for i, item := range list {
		text, ok := item.(string)
		if !ok {
			return nil, false
		}
		texts[i] = text
	}
	return texts, true
}

// missingScope returns one of Config.GroupsScopes that a token was not issued for, or "".
func (c *Config) missingScope(claims map[string]any) string {
	for _, scope := range splitScopes(c.GroupsScopes) {
		if !hasScope(claims["scope"], scope) && !hasScope(claims["scp"], scope) {
			return scope
		}
	}
	return ""
}

// hasScope searches a claim that is a list, or a text with spaces.
func hasScope(claim any, scope string) bool {
	switch granted := claim.(type) {
	case string:
		return slices.Contains(strings.Fields(granted), scope)
	case []any:
		return slices.Contains(granted, any(scope))
	}
	return false
}

// splitScopes reads a setting whose scopes are separated by spaces or commas.
func splitScopes(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// lookUp follows a path such as realm_access.roles. A name may itself have dots, as a URL does.
func lookUp(object map[string]any, path string) any {
	if value, ok := object[path]; ok {
		return value
	}
	for name, value := range object {
		inner, isObject := value.(map[string]any)
		if rest, ok := strings.CutPrefix(path, name+"."); ok && isObject {
			if found := lookUp(inner, rest); found != nil {
				return found
			}
		}
	}
	return nil
}
