package userinput

import (
	"strings"
	"testing"
)

// hasCause wants no error for an empty cause.
func hasCause(t *testing.T, name string, err error, cause string) {
	t.Helper()
	if (err == nil) != (cause == "") || err != nil && !strings.Contains(err.Error(), cause) {
		t.Errorf("%s: got %v, want %q", name, err, cause)
	}
}

func TestLookalikesAreRefusedEverywhere(t *testing.T) {
	for cause, names := range map[string][]string{
		"":            {"app-1", "my group", "O'Brien", "dependabot[bot]", "a+b@example.com", "etl (eu)", `CORP\dave`, "/teams/sales", "spiffe://shop/billing"},
		"list":        {"a,b", "a, b", "a;b", "a,", "[a]", "app-{a,b}"},
		"quotes":      {`"a"`, "'a'", "`a`", "“a”", "„a“", `a"`},
		"patterns":    {"app-?", "^app", "app.+", "app-%", "app-[0-9]", "app-(a|b)", "/app/", "app-{1..3}", `app-\d+`, `app\.eu`},
		"no wildcard": {"app-*", "app.*"},
		"placeholder": {"$USER", "app-${ENV}", "{{ .Values.name }}", "%USER%", "<Default>"},
	} {
		for _, name := range names {
			hasCause(t, name, checkPrincipal("User:"+name), cause)
			hasCause(t, name, checkPrincipal("Group:"+name), cause)
			hasCause(t, name, CheckNewUser(name), cause)
			hasCause(t, name, checkName("group", name, ""), cause)
		}
	}
}

func TestOnlyIdentitiesHaveCommasAndStars(t *testing.T) {
	hasCause(t, "an LDAP group", checkPrincipal("Group:cn=sales,cn=groups,dc=shop"), "")
	for cause, names := range map[string][]string{
		"": {
			"CN=*.example.com", "CN=*.example.com,O=Shop", "*.example.com", "CN=a,OU=b+OU=c,O=Shop", `CN=Smith\, John,O=\"Shop\"`,
			"1.2.840.113549.1.9.1=#1603614062,CN=a", "auth0|64f1", "HOST$",
		},
		"no wildcard": {"CN=*", "CN=*.example.com,O=*"},
		"patterns":    {"CN=app-?,O=Shop"},
		"quotes":      {`"CN=a,O=Shop"`},
		"list":        {"CN=a;CN=b"},
		"one subject": {"cn=a", "CN=a,b", "CN=a, O=Shop", "CN = a", "/O=Shop/CN=a", "subject=CN=a", "emailAddress=a@example.com,CN=a"},
	} {
		for _, name := range names {
			hasCause(t, name, checkPrincipal("User:"+name), cause)
			if checkName("client id", name, "") == nil && cause == "" {
				t.Errorf("the client id %s is accepted", name)
			}
		}
	}
}
