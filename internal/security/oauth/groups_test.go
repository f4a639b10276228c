package oauth

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func parseClaims(t *testing.T, text string) (claims map[string]any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &claims); err != nil {
		t.Fatal(err)
	}
	return claims
}

func TestGroupsOf(t *testing.T) {
	var cfg Config
	f := func(claim, claims, want string) {
		t.Helper()
		cfg.GroupsClaim = claim
		groups, err := cfg.groupsOf(parseClaims(t, claims))
		got := fmt.Sprintf("%q", groups)
		if err != nil {
			got = err.Error()
		} else if groups == nil {
			got = "unknown"
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s in %s: got %s, want %s", claim, claims, got, want)
		}
	}
	for trusted, missing := range map[bool]string{false: "unknown", true: "[]"} {
		cfg = Config{TrustMissingGroups: trusted}
		f("groups", `{"groups":["b","/a","b",""]}`, `["/a" "b"]`)
		f("groups", `{"groups":"Domain Users"}`, `["Domain Users"]`)
		f("groups", `{"groups":[]}`, `[]`)
		f("groups", `{}`, missing)
		f("groups", `{"groups":null}`, missing)
		f("groups", `{"at_hash":"x"}`, "unknown")
		f("groups", `{"typ":"ID"}`, "unknown")
		f("groups", `{"groups":""}`, missing)
		f("realm_access.roles", `{"realm_access":{}}`, missing)
		f("realm_access.roles", `{"realm_access":{"roles":["a"]}}`, `["a"]`)
		f("resource_access.my.app.roles", `{"resource_access":{"my":{},"my.app":{"roles":["a"]}}}`, `["a"]`)
		f("https://example.com/groups", `{"https://example.com/groups":["a"]}`, `["a"]`)
		f("roles", `{"roles":["a"],"_claim_names":{"groups":"src1"},"hasgroups":true}`, `["a"]`)
		f("roles", `{"_claim_names":{"groups":"src1"}}`, "unknown")
		f("groups", `{"groups":["a",7]}`, "not a list of names")
		f("groups", `{"groups":{"a":true}}`, "not a list of names")
		f("groups", `{"groups":false}`, "not a list of names")
		f("groups", `{"_claim_names":{"groups":"src1"}}`, "too many groups")
		f("groups", `{"hasgroups":true}`, "too many groups")

		cfg.GroupsScopes = "staff, contractors"
		f("groups", `{"groups":["a"],"scope":"openid contractors staff"}`, `["a"]`)
		f("groups", `{"groups":["a"],"scp":["staff","contractors"]}`, `["a"]`)
		f("groups", `{"scp":"staff contractors"}`, missing)
		f("groups", `{"groups":["a"],"scope":"staff contractors2"}`, "unknown")
		f("groups", `{"groups":[],"scp":["staff",{},[]]}`, "unknown")
		f("groups", `{"groups":["a"]}`, "unknown")
		f("groups", `{}`, "unknown")
	}
}
