package auth

import (
	"net/netip"
	"reflect"
	"testing"
)

func FuzzAuthor(f *testing.F) {
	f.Add("CN=a&principal=User:admin")
	f.Add("%\xff")
	f.Fuzz(func(t *testing.T, text string) {
		if c := CallerOfAuthor(text); c.Principal == "" || c.Role != Client {
			t.Errorf("decoded %+v", c)
		}
		want := Caller{Principal: UserPrefix + text, Alias: text, Host: netip.IPv6Loopback(), Groups: []string{"a", text}}
		if author := want.Author(); len(text) < maxAuthor/10 && !reflect.DeepEqual(*CallerOfAuthor(author), want) {
			t.Errorf("%q changes the caller", author)
		}
	})
}
