package cli

import (
	"crypto/rand"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testidp"
)

// recipe is a section of docs/operations/identity-providers.md, and what it promises.
type recipe struct {
	heading, variant string
	kind             testidp.Kind
	person           string     // the user's name; %s is the account's
	service          string     // the service's name; "": it has a password
	asks             url.Values // of the service
	noGroups         bool
	silent           bool // a service's token does not tell its groups
}

func recipes() []recipe {
	const address = "%s@example.com"
	entraScope := url.Values{"scope": {"api://CLIENT_ID/.default"}}
	auth0 := func(defaultAudience string) recipe {
		return recipe{
			heading: "Auth0", variant: defaultAudience, kind: testidp.Auth0(defaultAudience),
			person: address, service: "SERVICE_ID@clients", asks: url.Values{"audience": {"kafka"}},
		}
	}
	return []recipe{
		{heading: "Keycloak", kind: testidp.Keycloak(), person: "%s", service: "service-account-billing"},
		{heading: "Dex", kind: testidp.Dex(), person: address},
		{heading: "Microsoft Entra ID", kind: testidp.Entra(2, 2), person: address, service: "object-of-service", asks: entraScope, silent: true},
		{heading: "Entra ID with v1 tokens", kind: testidp.Entra(1, 1), person: address, service: "object-of-service", asks: entraScope, silent: true},
		{heading: "Okta", kind: testidp.Okta(), person: address, service: "SERVICE_ID", asks: url.Values{"scope": {"kafka"}}},
		{heading: "Okta's org authorization server", kind: testidp.OktaOrg(), person: address},
		auth0(""), auth0("another-api"), auth0("kafka"),
		{heading: "Google", kind: testidp.Google(), person: address, service: "billing@project.iam.gserviceaccount.com", asks: url.Values{"audience": {"CLIENT_ID"}}, noGroups: true},
		{heading: "Amazon Cognito", kind: testidp.Cognito(), person: "uuid-%s", service: "SERVICE_ID", asks: url.Values{"scope": {"kafka/use"}}, silent: true},
	}
}

func (r recipe) principal(who testidp.Person) string {
	return "User:" + fmt.Sprintf(r.person, who.Name)
}

// Everybody may read the topics, except that denies keep the intern from the first three.
var (
	signOnTopics = []string{"salaries", "hr-reviews", "diary", "news"}
	intern       = testidp.Person{Name: "ivan", Groups: []string{"interns", "staff"}}
	accountant   = testidp.Person{Name: "alice", Groups: []string{"billing", "staff"}}
)

func TestProviderRecipes(t *testing.T) {
	for _, r := range recipes() {
		t.Run(strings.TrimSpace(r.heading+" "+r.variant), func(t *testing.T) {
			s := startSignOnSite(t, r.kind, recipeSettings(t, r.heading))
			r.createACLs(t, s)
			t.Run("a person and a service", func(t *testing.T) { r.checkLogins(t, s) })
			t.Run("200 groups", func(t *testing.T) { r.checkManyGroups(t, s) })
			t.Run("changed address", func(t *testing.T) { r.checkChangedAddresses(t, s) })
			t.Run("changed scopes", func(t *testing.T) { r.checkChangedScopes(t, s) })
		})
	}
}

func (r recipe) createACLs(t *testing.T, s *signOnSite) {
	interns := "Group:interns"
	if r.noGroups {
		interns = r.principal(intern)
	}
	for _, topic := range signOnTopics {
		s.want(t, "", "topic create "+topic, 0)
	}
	for _, acl := range []string{
		"--deny " + interns + " --topic salaries --operation all", "--deny " + interns + " --topic hr- --prefixed --operation all",
		"--deny " + r.principal(intern) + " --topic diary --operation all", "--allow User:* --topic * --operation read",
	} {
		s.want(t, "", "acl create "+acl, 0)
	}
}

func (r recipe) checkLogins(t *testing.T, s *signOnSite) {
	b := s.browser(t)
	me, err := b.logIn(accountant)
	expect.NoError(t, err)
	if me.Principal != r.principal(accountant) || !r.noGroups && !slices.Equal(me.Groups, accountant.Groups) {
		t.Errorf("the person is %+v", me)
	}

	var asService string
	name := r.service
	if name == "" {
		name = "billing"
		s.want(t, "", "user create billing --client-dir "+s.dir+"/billing", 0)
		asService = " --profile-file " + s.dir + "/billing/profile.yaml"
	} else {
		token := s.idp.ServiceToken(r.asks)
		groups := "none"
		if r.silent {
			groups = "unknown"
		}
		s.want(t, token, "security check-token", 0, "principal: User:"+name+" groups: "+groups)
		asService = s.asBearer(t, token)
	}
	s.want(t, "", "acl create --allow User:"+name+" --topic news --operation write", 0)
	s.want(t, "paid\n", "produce news"+asService, 0, "1 record")
	var records any
	expect.NoError(t, b.get("api/dashboard/records?topic=news", &records))
	if !strings.Contains(fmt.Sprint(records), "paid") {
		t.Errorf("the person reads %v", records)
	}
	checkLogout(t, b)

	_, err = b.logIn(testidp.Person{Name: "loner"})
	expect.NoError(t, err)
	if got := b.readable(signOnTopics); !slices.Contains(got, "news") {
		t.Errorf("a person without groups reads %q", got)
	}
}

func checkLogout(t *testing.T, b *browser) {
	t.Helper()
	said, err := b.post("logout", map[string]string{})
	expect.NoError(t, err)
	if said["warning"] != "" || len(b.cookies()) > 0 {
		t.Errorf("the logout says %v, and leaves the cookies %v", said, b.cookies())
	}
	if said["provider"] != "" || b.idp.HasLogout() {
		expect.NoError(t, b.idp.LogOut(said["provider"], b.home))
	}
}

func (r recipe) checkManyGroups(t *testing.T, s *signOnSite) {
	busy := testidp.Person{Name: "busy"}
	for range 200 {
		busy.Groups = append(busy.Groups, rand.Text()+rand.Text())
	}
	b := s.browser(t)
	me, err := b.logIn(busy)
	expect.NoError(t, err)
	if !r.noGroups && len(me.Groups) != len(busy.Groups) {
		t.Errorf("the person has %d groups", len(me.Groups))
	}
	checkLogout(t, b)
	access, id := s.idp.Tokens(busy, b.begin(""))
	if !slices.Contains(s.listedTo(t, access), "salaries") && !slices.Contains(s.listedTo(t, id), "salaries") {
		t.Error("neither token works for Kafka")
	}
}

// listedTo returns the topics that a Kafka client sees with a token.
func (s *signOnSite) listedTo(t *testing.T, token string) []string {
	said, code := s.run(t, "", "topic list"+s.asBearer(t, token))
	return slices.DeleteFunc(slices.Clone(signOnTopics), func(topic string) bool { return code != 0 || !slices.Contains(strings.Fields(said), topic) })
}

// scopeChoices returns every combination of a provider's scopes.
func scopeChoices(kind testidp.Kind) []string {
	choices := []string{""}
	for _, scope := range append([]string{"openid"}, kind.Scopes...) {
		for _, without := range choices {
			choices = append(choices, strings.TrimSpace(without+" "+scope))
		}
	}
	return choices
}

func wantRightsOfIntern(t *testing.T, change string, readable []string) {
	t.Helper()
	if len(readable) > 0 && !slices.Equal(readable, []string{"news"}) {
		t.Errorf("with %s, the intern reads %q", change, readable)
	}
}

func (r recipe) checkChangedAddresses(t *testing.T, s *signOnSite) {
	unchanged := s.browser(t)
	_, err := unchanged.logIn(intern)
	expect.NoError(t, err)
	expect.That(strings.Join(unchanged.readable(signOnTopics), " ")).Is(t, "news")

	changes := map[string][]string{"audience": {"kafka"}, "response_type": {"code id_token"}, "client_id": {testidp.Service}, "scope": scopeChoices(r.kind)}
	for name := range unchanged.begin("") {
		changes[name] = append(changes[name], "", "other")
	}
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		for _, value := range changes[name] {
			b := s.browser(t)
			query := b.begin("")
			query.Set(name, value)
			_, _ = b.finish(intern, query) // a refusal leaves no rights
			wantRightsOfIntern(t, name+"="+value, b.readable(signOnTopics))
			b.client.CloseIdleConnections()
		}
	}
}

func (r recipe) checkChangedScopes(t *testing.T, s *signOnSite) {
	loggedIn := false
	for _, scope := range scopeChoices(r.kind) {
		access, id := s.idp.Tokens(intern, url.Values{"scope": {scope}})
		for _, token := range []string{access, id} {
			listed := s.listedTo(t, token)
			wantRightsOfIntern(t, "the scopes "+scope, listed)
			loggedIn = loggedIn || len(listed) > 0
		}
	}
	if !loggedIn {
		t.Error("no token was accepted")
	}
}

// The provider's two tokens differ, and the nodes accept both.
func TestIDTokenShedsNoDeny(t *testing.T) {
	bothTokens := func(heading string) string {
		return strings.Replace(recipeSettings(t, heading), "oauth-audience: ", "oauth-audience: CLIENT_ID,", 1)
	}
	t.Run("without the groups", func(t *testing.T) {
		s := startSignOnSite(t, testidp.Keycloak(), bothTokens("Keycloak"))
		r := recipe{kind: testidp.Keycloak(), person: "%s"}
		r.createACLs(t, s)
		r.checkChangedScopes(t, s)
	})
	t.Run("with another name", func(t *testing.T) {
		b := startSignOnSite(t, testidp.Okta(), bothTokens("Okta")).browser(t)
		_, err := b.logIn(intern)
		expect.NoError(t, err)
		said, err := b.post("logout", map[string]string{})
		expect.NoError(t, err)
		if strings.Contains(said["provider"], "id_token_hint") {
			t.Errorf("the user gets the ID token: %s", said["provider"])
		}
	})
}

func TestTabsLogInAtOnce(t *testing.T) {
	s := startSignOnSite(t, testidp.Dex(), recipeSettings(t, "Dex"))
	b := s.browser(t)
	for range 300 {
		b.begin("abandoned/" + strings.Repeat("x", 200))
	}
	if n := len(b.cookies()); n > 20 {
		t.Errorf("abandoned logins leave %d cookies", n)
	}
	tabs := map[string]url.Values{}
	for _, page := range []string{"topics", "groups", "nodes"} {
		tabs[page] = b.begin(page)
	}
	for _, page := range []string{"groups", "topics", "nodes"} {
		expect.That(b.finish(accountant, tabs[page])).Is(t, page, nil)
	}
}

func TestRefusedSignOnsNameTheirCause(t *testing.T) {
	f := func(kind testidp.Kind, settings string, who testidp.Person, want string) {
		t.Run(want, func(t *testing.T) {
			_, err := startSignOnSite(t, kind, settings).browser(t).logIn(who)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v", err)
			}
		})
	}
	f(testidp.Google(), recipeSettings(t, "Google"), testidp.Person{Name: "alice", Unverified: true}, "is not verified")
	f(testidp.Entra(2, 2), recipeSettings(t, "Microsoft Entra ID"), testidp.Person{Name: "alice", Groups: make([]string, 201)}, "too many groups")
	f(testidp.Auth0("another-api"), strings.Replace(recipeSettings(t, "Auth0"), "CLIENT_ID,", "", 1), accountant, `add \"CLIENT_ID\" to that setting`)
}

func TestCheckToken(t *testing.T) {
	const check = "security check-token"
	scopes := func(list string) url.Values { return url.Values{"scope": {list}} }
	t.Run("Dex", func(t *testing.T) {
		s := startSignOnSite(t, testidp.Dex(), recipeSettings(t, "Dex"))
		recipe{person: "%s@example.com"}.createACLs(t, s)
		whole, _ := s.idp.Tokens(accountant, scopes("email groups"))
		s.want(t, whole, check, 0, "principal: User:alice@example.com groups: billing, staff", "signature ok", `groups ok 2, from the claim "groups"`)
		s.want(t, whole, check+" -o json", 0, `"accepted": true`, `"billing"`)
		s.want(t, whole[:len(whole)-4], check, exitcode.Refused, "signature failed", "copy the whole token", "issuer ok")
		s.want(t, "", check, exitcode.Usage, "has no token")
		s.want(t, whole, check+" --profile-file "+s.write(t, "open.yaml", "http: "+s.admin.HTTP[0]), exitcode.Usage, "only over TLS")

		silent, _ := s.idp.Tokens(accountant, scopes("email"))
		s.want(t, silent, check, 0, "groups: unknown", "every group's deny applies", "--oauth-console-scopes")
		s.want(t, "", "consume salaries"+s.asBearer(t, silent), exitcode.Refused, "does not tell its groups")
		unnamed, _ := s.idp.Tokens(accountant, scopes("profile"))
		s.want(t, unnamed, check, exitcode.Refused, `user failed token has no claim "email"`, "set --oauth-claim to one of name, sub")
	})
	t.Run("Entra ID with its default manifest", func(t *testing.T) {
		s := startSignOnSite(t, testidp.Entra(2, 1), recipeSettings(t, "Microsoft Entra ID"))
		_, err := s.browser(t).logIn(accountant)
		expect.NoError(t, err)
		s.want(t, s.idp.ServiceToken(scopes("api://CLIENT_ID/.default")), check, exitcode.Refused, "issuer failed", "set requestedAccessTokenVersion to 2")
		forGraph, id := s.idp.Tokens(accountant, scopes("openid profile"))
		s.want(t, forGraph, check, exitcode.Refused, "only Microsoft Graph can verify")
		s.want(t, fmt.Sprintf(`{"access_token":%q,"id_token":%q}`, forGraph, id), check, 0, "this is the id_token", "principal: User:alice@example.com")
		s.want(t, "", check+" "+id, exitcode.Usage, "from standard input")
	})
	t.Run("a reserved name", func(t *testing.T) {
		s := startSignOnSite(t, testidp.Keycloak(), recipeSettings(t, "Keycloak"))
		token, _ := s.idp.Tokens(testidp.Person{Name: "ANONYMOUS"}, nil)
		s.want(t, token, check, exitcode.Refused, "login failed", "is reserved")
	})
	t.Run("without settings", func(t *testing.T) {
		s := startSignOnSite(t, testidp.Keycloak(), "")
		token, _ := s.idp.Tokens(accountant, nil)
		s.want(t, token, check, exitcode.Refused, "set --oauth-jwks-url", `set --oauth-issuer to "http`, `add "kafka"`, "set --oauth-groups-claim to one of groups")
	})
}
