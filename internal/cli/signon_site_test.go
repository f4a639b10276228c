package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testidp"
)

// signOnSite is a secured cluster with the settings of a recipe, and a mock of its provider.
type signOnSite struct {
	idp   *testidp.Provider
	dir   string
	admin profile.Profile
}

// recipeSettings returns the first settings below a heading of the manual.
func recipeSettings(t *testing.T, heading string) string {
	page, err := os.ReadFile("../../docs/operations/identity-providers.md")
	expect.NoError(t, err)
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```yaml\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("the manual has no settings below %q", heading)
	}
	return string(block[1])
}

// startSignOnSite changes only the provider's host and the secret's directory in the settings.
func startSignOnSite(t *testing.T, kind testidp.Kind, settings string) *signOnSite {
	s := &signOnSite{idp: testidp.Start(t, kind), dir: t.TempDir()}
	settings = regexp.MustCompile(`(?m)^oauth-(issuer|jwks-url): .*`).ReplaceAllStringFunc(settings, s.idp.Local)
	s.write(t, "console-secret", testidp.Secret+"\n")
	startSecured(t, "--config", s.write(t, "raftsman.yaml", strings.ReplaceAll(settings, "/etc/raftsman", s.dir)))
	var err error
	s.admin, err = profile.Read(os.Getenv("RAFTSMAN_PROFILE_FILE"))
	expect.NoError(t, err)
	return s
}

func (s *signOnSite) write(t *testing.T, name, text string) string {
	file := filepath.Join(s.dir, name)
	expect.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// run returns a command's output, with single spaces between its words.
func (s *signOnSite) run(t *testing.T, input, line string) (said string, code int) {
	out, errs, code := (&commandCase{input: input}).typed(t, nil, line)
	return strings.Join(strings.Fields(out+errs), " "), code
}

func (s *signOnSite) want(t *testing.T, input, line string, code int, parts ...string) {
	t.Helper()
	said, got := s.run(t, input, line)
	if got != code || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(said, part) }) {
		t.Errorf("%s: exit code %d, want %d and %q in: %s", line, got, code, parts, said)
	}
}

// asBearer returns the flag with which a command logs in with a token.
func (s *signOnSite) asBearer(t *testing.T, token string) string {
	settings := fmt.Sprintf("brokers: %s\nca: %s\ntoken-file: %s\n", s.admin.Brokers[0], s.admin.CA, s.write(t, "token", token))
	return " --profile-file " + s.write(t, "bearer.yaml", settings)
}

// browser makes the requests of the console's page.
type browser struct {
	t      *testing.T
	idp    *testidp.Provider
	home   string
	client *http.Client
}

func (s *signOnSite) browser(t *testing.T) *browser {
	cfg, err := s.admin.TLSConfig()
	expect.NoError(t, err)
	cfg.Certificates = nil
	jar, err := cookiejar.New(nil)
	expect.NoError(t, err)
	client := &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: cfg}}
	t.Cleanup(client.CloseIdleConnections)
	return &browser{t: t, idp: s.idp, home: "https://" + s.admin.HTTP[0] + "/", client: client}
}

// decode returns the body of a refusal as an error.
func (b *browser) decode(resp *http.Response, into any) error {
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	expect.NoError(b.t, err)
	if resp.StatusCode != http.StatusOK {
		return errors.New(string(body))
	}
	return json.Unmarshal(body, into)
}

func (b *browser) get(path string, into any) error {
	resp, err := b.client.Get(b.home + path)
	expect.NoError(b.t, err)
	return b.decode(resp, into)
}

func (b *browser) post(action string, fields map[string]string) (said map[string]string, err error) {
	fields["console"] = b.home
	body, err := json.Marshal(fields)
	expect.NoError(b.t, err)
	resp, err := b.client.Post(b.home+"api/dashboard/"+action, "application/json", bytes.NewReader(body))
	expect.NoError(b.t, err)
	err = b.decode(resp, &said)
	return said, err
}

// begin returns the parameters of the login's address.
func (b *browser) begin(page string) url.Values {
	said, err := b.post("login", map[string]string{"page": page})
	expect.NoError(b.t, err)
	address, err := url.Parse(said["provider"])
	expect.NoError(b.t, err)
	return address.Query()
}

// finish logs a person in at the provider, and returns to the console.
func (b *browser) finish(who testidp.Person, query url.Values) (page string, err error) {
	said, err := b.post("login", map[string]string{"code": b.idp.Authorize(who, query), "state": query.Get("state")})
	return said["page"], err
}

func (b *browser) logIn(who testidp.Person) (me httpapi.Whoami, err error) {
	if _, err := b.finish(who, b.begin("")); err != nil {
		return me, err
	}
	err = b.get("whoami", &me)
	return me, err
}

// readable returns the topics that the browser may read.
func (b *browser) readable(topics []string) []string {
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool {
		var operations []string
		err := b.get("api/dashboard/permissions?kind=topic&name="+topic, &operations)
		return err != nil || !slices.Contains(operations, "read")
	})
}

func (b *browser) cookies() []*http.Cookie {
	home, err := url.Parse(b.home)
	expect.NoError(b.t, err)
	return b.client.Jar.Cookies(home)
}
