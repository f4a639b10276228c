package access

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
	"testing"
)

func tokenWith(claims string) string {
	return "header." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".signature"
}

func TestPack(t *testing.T) {
	var groups string
	for range 200 {
		groups += `"` + rand.Text() + `",`
	}
	access := tokenWith(`{"aud":"kafka","groups":[` + groups + `"a.b"]}`)
	id := tokenWith(`{"aud":"console","groups":[` + groups + `"a.b"]}`)
	if packed := pack(access, ""); unpack(packed, "") != access || len(packed) >= len(access) {
		t.Errorf("%d bytes became %d", len(access), len(packed))
	}
	packed := pack(id, access)
	if unpack(packed, access) != id || len(packed) > 300 {
		t.Errorf("a token like the other one has %d bytes", len(packed))
	}
	for what, got := range map[string]string{
		"with another token": unpack(packed, id),
		"cut off":            unpack(packed[:len(packed)-2], access),
		"too long":           unpack(pack(tokenWith(strings.Repeat("x", maxToken)), ""), ""),
	} {
		if got != "" {
			t.Errorf("%s: got %.100s", what, got)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(pack(tokenWith(`{"sub":"alice"}`), ""), "")
	f.Add(pack(tokenWith(`{}`), tokenWith(`{}`)), tokenWith(`{}`))
	f.Fuzz(func(t *testing.T, value, other string) {
		token := unpack(packedMark+strings.TrimPrefix(value, packedMark), other)
		if len(token) > 2*maxToken {
			t.Fatalf("got %d bytes", len(token))
		}
		if token != "" && unpack(pack(token, other), other) != token {
			t.Fatalf("%q does not survive", token)
		}
	})
}
