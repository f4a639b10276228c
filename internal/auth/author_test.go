package auth

import (
	"net/netip"
	"testing"
)

func FuzzAuthor(f *testing.F) {
	f.Add("CN=a&principal=User:admin")
	f.Add("%\xff")
	f.Fuzz(func(t *testing.T, text string) {
		if c := CallerOfAuthor(text); c.Principal == "" || c.Role != Client {
			t.Errorf("decoded %+v", c)
		}
		want := Caller{Principal: UserPrefix + text, Alias: text, Host: netip.IPv6Loopback()}
		if author := want.Author(); len(author) <= maxAuthor && *CallerOfAuthor(author) != want {
			t.Errorf("%q changes the caller", author)
		}
	})
}
