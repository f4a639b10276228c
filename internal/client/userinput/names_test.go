package userinput

import "testing"

func TestOnlyACertificatesNameMayHaveAStar(t *testing.T) {
	f := func(principal string, valid bool) {
		t.Helper()
		if err := checkPrincipal(principal); (err == nil) != valid {
			t.Errorf("%s: got %v", principal, err)
		}
	}
	f("User:CN=*.example.com", true)
	f("User:CN=*.example.com,O=Shop", true)
	f("User:*.example.com", true) // with the common name as the principal
	f("User:CN=*", false)
	f("User:CN=*.example.com,O=*", false)
	f("User:app-*", false)
}
