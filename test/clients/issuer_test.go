package clients

import (
	"crypto/ed25519"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

const audience = "raftsman"

// issuer signs JSON Web Tokens, and serves its key as a JWKS at url.
type issuer struct {
	url string
	key ed25519.PrivateKey
}

func startIssuer(t testing.TB) issuer {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","alg":"EdDSA","kid":"1","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public))
	}))
	t.Cleanup(server.Close)
	return issuer{url: server.URL, key: private}
}

// token returns a token for the user that expires after life, which may be negative.
func (i issuer) token(user string, life time.Duration) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":%q,"aud":%q,"sub":%q,"exp":%d}`, i.url, audience, user, time.Now().Add(life).Unix())
	signed := encode([]byte(`{"alg":"EdDSA","kid":"1"}`)) + "." + encode(claims)
	return signed + "." + encode(ed25519.Sign(i.key, []byte(signed)))
}
