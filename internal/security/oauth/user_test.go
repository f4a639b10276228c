package oauth

import (
	"strings"
	"testing"
)

func TestUserOf(t *testing.T) {
	var cfg Config
	named := func(claims, want string) {
		t.Helper()
		if got, err := cfg.userOf(parseClaims(t, claims)); got != want {
			t.Errorf("%s: got %q, %v", claims, got, err)
		}
	}
	refused := func(claims, want string) {
		t.Helper()
		if got, err := cfg.userOf(parseClaims(t, claims)); err == nil || got != "" || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q, %v", claims, got, err)
		}
	}
	named(`{"sub":"1","email":"al@example.com","email_verified":false}`, "1")

	cfg = Config{Claim: "email"}
	named(`{"email":"al@example.com","email_verified":true}`, "al@example.com")
	named(`{"email":"al@example.com","email_verified":"true"}`, "al@example.com")
	named(`{"email":"al@example.com"}`, "al@example.com")
	for _, verdict := range []string{`false`, `"false"`, `null`, `{}`, `[true]`} {
		refused(`{"email":"al@example.com","email_verified":`+verdict+`}`, "not verified")
	}
	refused(`{"email":"al@example.com","xms_edov":false}`, "not verified")
	refused(`{"sub":"job","azp":"job"}`, "set --oauth-fallback-claim")

	cfg = Config{Claim: "email", FallbackClaim: "sub"}
	named(`{"sub":"1","email":"al@example.com"}`, "al@example.com")
	for _, client := range []string{"client_id", "azp", "cid", "oid"} {
		named(`{"sub":"job","`+client+`":"job"}`, "job")
		refused(`{"sub":"person","`+client+`":"job"}`, "names only services")
	}
	named(`{"sub":"job@clients","azp":"job"}`, "job@clients")
	named(`{"sub":"1","idtyp":"app"}`, "1")
	named(`{"sub":"1","clientHost":"10.0.0.1"}`, "1")
	refused(`{"sub":"person","oid":"person","scp":"use"}`, "names only services")
	refused(`{"sub":"person"}`, "names only services")
	refused(`{"sub":"@clients"}`, "names only services")
	refused(`{"client_id":"job"}`, `no claim "email" or "sub"`)
	refused(`{"sub":"job","azp":"job","email":"al@example.com","email_verified":false}`, "not verified")

	// Neither can take the other's name.
	refused(`{"sub":"1","email":"job"}`, "could be a service's name")
	refused(`{"sub":"1","email":"job@clients"}`, "could be a service's name")
	refused(`{"sub":"al@example.com","azp":"al@example.com"}`, "could be a person's name")
}
