//go:build system

package system

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/raftsman/raftsman/internal/client/profile"
)

// The users that have a token. All are in the group readers.
const (
	reader    = "reader"
	intern    = "intern" // also in the group interns
	loggedOut = "logged-out"
)

// groupACLs are those of writeTokens, as checkListed shows them.
var groupACLs = []string{
	"[allow Group:readers * read topic prefixed line]",
	"[allow Group:readers * describe cluster literal kafka-cluster]",
	"[deny Group:interns * describe cluster literal kafka-cluster]",
}

// signOn is an OpenID provider. Whoever logs in there is loggedOut.
type signOn struct {
	url    string
	tokens map[string]string // by user
}

func startSignOn(t *testing.T) *signOn {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	sign := func(user string, claims jwt.MapClaims) string {
		claims["iss"] = server.URL
		claims["sub"] = user
		claims["exp"] = time.Now().Add(beyondTheTest).Unix()
		token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims)
		token.Header["kid"] = "1"
		signed, err := token.SignedString(private)
		if err != nil {
			t.Error(err)
		}
		return signed
	}
	s := &signOn{url: server.URL, tokens: map[string]string{}}
	for user, groups := range map[string][]string{reader: {"readers"}, intern: {"readers", "interns"}, loggedOut: {"readers"}} {
		s.tokens[user] = sign(user, jwt.MapClaims{"aud": "raftsman", "groups": groups})
	}
	mux.HandleFunc("GET /keys", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"keys":[{"kty":"OKP","crv":"Ed25519","alg":"EdDSA","kid":"1","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public))
	})
	mux.HandleFunc("GET /.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"issuer":"%s","authorization_endpoint":"%[1]s/login","token_endpoint":"%[1]s/token"}`, s.url)
	})
	mux.HandleFunc("POST /token", func(w http.ResponseWriter, r *http.Request) {
		id := sign(loggedOut, jwt.MapClaims{"aud": "console", "nonce": r.PostFormValue("code")})
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"token_type":"Bearer","access_token":%q,"id_token":%q}`, s.tokens[loggedOut], id)
	})
	return s
}

// flags returns the nodes' flags, and none without a provider.
func (s *signOn) flags() []string {
	if s == nil {
		return nil
	}
	return []string{
		"--oauth-issuer", s.url, "--oauth-jwks-url", s.url + "/keys", "--oauth-audience", "raftsman",
		"--oauth-groups-claim", "groups", "--oauth-console-client-id", "console",
	}
}

// writeTokens creates ACLs for groups, and withdraws a token by a logout from the console.
func (e embeddedUpgrade) writeTokens() {
	e.t.Helper()
	if e.signOn == nil {
		return
	}
	e.retry("acl", "create", "--allow", "Group:readers", "--topic", "line", "--prefixed", "--operation", "read")
	e.retry("acl", "create", "--allow", "Group:readers", "--cluster", "--operation", "describe")
	e.retry("acl", "create", "--deny", "Group:interns", "--cluster", "--operation", "describe")
	e.until("a login and a logout", e.logInAndOut)
}

// logInAndOut makes the requests of a browser.
func (e embeddedUpgrade) logInAndOut() error {
	jar, err := cookiejar.New(nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{TLSClientConfig: tlsOf(e.t, e.tokenProfile(loggedOut)), DisableKeepAlives: true}
	browser := http.Client{Jar: jar, Transport: transport, Timeout: upgradeTimeout}
	console := "https://" + e.HTTP[0] + "/"
	var got struct{ Provider, Warning string }
	post := func(action, fields string) error {
		body := strings.NewReader(fmt.Sprintf(`{"console":%q%s}`, console, fields))
		resp, err := browser.Post(console+"api/dashboard/"+action, "application/json", body)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK || json.Unmarshal(text, &got) != nil || got.Warning != "" {
			return fmt.Errorf("%s: %s, %v: %s", action, resp.Status, err, text)
		}
		return nil
	}
	if err := post("login", ""); err != nil {
		return err
	}
	provider, err := url.Parse(got.Provider)
	if err != nil {
		return err
	}
	// The code is the nonce, so that the provider needs no state.
	if err := post("login", fmt.Sprintf(`,"state":%q,"code":%q`, provider.Query().Get("state"), provider.Query().Get("nonce"))); err != nil {
		return err
	}
	return post("logout", "")
}

// checkTokens checks that some nodes apply the groups' allows and denies, and refuse the withdrawn token.
func (e embeddedUpgrade) checkTokens(when string, nodes ...int) {
	e.t.Helper()
	if e.signOn == nil {
		return
	}
	for _, id := range nodes {
		e.checkEnforced("a group "+when, e.tokenProfile(reader), e.Kafka[id-1:id])
		for user, want := range map[string]int{reader: http.StatusOK, intern: http.StatusForbidden, loggedOut: http.StatusUnauthorized} {
			e.until(fmt.Sprintf("the token of %s on node %d %s", user, id, when), func() error {
				status, body, err := getAs(e.t, e.tokenProfile(user), "https://"+e.HTTP[id-1]+"/cluster.json")
				if err == nil && (status != want || user == loggedOut && !strings.Contains(body, "logged out")) {
					return fmt.Errorf("got status %d, want %d: %s", status, want, body)
				}
				return err
			})
		}
	}
}

func (e embeddedUpgrade) tokenProfile(user string) profile.Profile {
	e.t.Helper()
	file := writeText(e.t, filepath.Join(e.Dir, user+".token"), e.signOn.tokens[user])
	return profile.Profile{CA: e.adminProfile().CA, Mechanism: "OAUTHBEARER", TokenFile: file}
}
