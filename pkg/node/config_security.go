package node

import (
	"cmp"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/oauth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// Security says how a node is secured. docs/operations/security.md describes the procedures.
type Security struct {
	// Enabled puts TLS on every port, and requires logins and ACLs (--secure). Cert and
	// Join.Token imply it, and so does a data directory that has run secured.
	Enabled bool
	// Bootstrap makes this node the first secured one (--bootstrap): it creates the administrator,
	// and without Cert a CA. It has no effect at later starts.
	Bootstrap bool
	// OnBootstrap is called once, when that has happened. The token is empty without the built-in CA.
	OnBootstrap func(joinToken string, expires time.Time)
	// ClientDir gets the administrator's client settings (--client-dir). Default: client in DataDir.
	ClientDir string
	// AdminPassword is used if this node creates the administrator (--admin-password-file).
	// Default: a random one.
	AdminPassword string
	// JoinSecretFile has the secrets, one on each line, with which nodes get their certificates
	// through Join.Seeds (--join-secret-file). It implies Enabled, and is read at each use.
	JoinSecretFile string
	// GatewaySecretFile is the same for gateways (--gateway-secret-file), and needs Enabled.
	GatewaySecretFile string

	// Cert, Key and CA are PEM files that replace the built-in CA (--tls-cert, --tls-key,
	// --tls-ca). They are reloaded when they change.
	Cert, Key, CA string
	// ClientCA has further CAs, which sign only clients (--tls-client-ca).
	ClientCA string
	// PublicCert and PublicKey are presented to clients that connect by one of their names
	// (--tls-public-cert, --tls-public-key).
	PublicCert, PublicKey string
	// Hosts are further names and addresses for the built-in CA's certificate (--tls-hosts).
	Hosts []string
	// Principal is PrincipalDN or PrincipalCN (--tls-principal). Default PrincipalDN, as in Kafka.
	Principal string
	// PrincipalMappingRules turn a distinguished name into a user name, in the syntax of Kafka's
	// ssl.principal.mapping.rules (--tls-principal-mapping-rules). Default: the name stays as it is.
	PrincipalMappingRules string
	// EtcdUsesNodeCerts connects to Etcd.Endpoints as to the embedded etcd: with the node's
	// certificate, expecting a node's.
	EtcdUsesNodeCerts bool

	// AllowPlaintext also serves connections without TLS or a login, as User:ANONYMOUS, and talks
	// to nodes that are not secured (--allow-plaintext). It is for securing a running cluster.
	// Beyond loopback it needs Config.Insecure.
	AllowPlaintext bool
	// ACLReportOnly allows what the ACLs deny, and writes it to the audit log (--acl-report-only).
	ACLReportOnly bool
	// ACLAllowUnnamed lets every principal use a resource that no ACL is about (--acl-allow-unnamed).
	ACLAllowUnnamed bool
	// SuperUsers need no ACLs (--super-users). User:NAME is that name with any login, and Local:NAME
	// only with a password or a certificate of the built-in CA. Default Local:admin.
	SuperUsers []string
	// MaxSession is how long a SASL login lasts before the client has to log in again
	// (--sasl-max-session). Default: until its token expires, or for ever.
	MaxSession time.Duration
	// OAuth enables OAUTHBEARER and HTTP's Bearer.
	OAuth OAuth
	// DenyFile lists principals that this node refuses (--deny-file). Default: security/deny in DataDir.
	DenyFile string
	// PublicMetrics serves /metrics without a login, except the series that have names (--public-metrics).
	PublicMetrics bool
	// AuditFile is the audit log, which is rotated by size (--audit-log). Default: audit.log in DataDir.
	AuditFile string
	// Audit takes the audit log instead of AuditFile.
	Audit io.Writer
}

// OAuth says which JSON Web Tokens are valid.
type OAuth struct {
	// JWKSURL has the issuer's keys (--oauth-jwks-url). Default: tokens are refused.
	JWKSURL string
	// Issuer and Audience must be in each token (--oauth-issuer, --oauth-audience). Audience may
	// list several, separated by commas, of which a token needs one.
	Issuer, Audience string
	// Claim names the user (--oauth-claim). Default "sub".
	Claim string
	// FallbackClaim names a service whose token lacks Claim (--oauth-fallback-claim). The names in Claim must then
	// be addresses such as name@example.com, and these must not. Default: such a token is refused.
	FallbackClaim string
	// CA is a PEM file that verifies JWKSURL (--oauth-ca). Default: the system's CAs.
	CA string
	// AnyAudience replaces Audience, and accepts tokens for any audience or none (--oauth-any-audience).
	AnyAudience bool
	// GroupsClaim names the user's groups, for ACLs with Group:NAME (--oauth-groups-claim). It may be a path, such
	// as realm_access.roles, and needs feature level 8. Default: such ACLs have no effect.
	GroupsClaim string
	// TrustMissingGroups makes a token without GroupsClaim a member of no group (--oauth-trust-missing-groups).
	// Default: every group's deny applies to it.
	TrustMissingGroups bool
	// GroupsScopes are those without which the issuer lists only some groups, separated by spaces
	// (--oauth-groups-scopes). Every group's deny applies to a token that lacks one.
	GroupsScopes string
	// ConsoleClientID is the console's client id with the issuer, which enables single sign-on
	// (--oauth-console-client-id). It needs feature level 8.
	ConsoleClientID string
	// ConsoleSecretFile has that client's secret (--oauth-console-secret-file). Default: a public client.
	ConsoleSecretFile string
	// ConsoleScopes are requested besides "openid", separated by spaces (--oauth-console-scopes).
	ConsoleScopes string
}

// What makes the principal of a client certificate, for Security.Principal.
const (
	PrincipalDN = "dn" // User:CN=alice,O=Example
	PrincipalCN = "cn" // User:alice
)

func (c *Config) setSecurityDefaults() {
	s, dir := &c.Security, enroll.DirOf(c.DataDir)
	s.Enabled = s.Enabled || s.Cert != "" || s.JoinSecretFile != "" || c.DataDir != "" && dir.RequiresSecurity()
	or(&s.Principal, PrincipalDN)
	or(&s.ClientDir, filepath.Join(c.DataDir, "client"))
	or(&s.DenyFile, dir.Path("deny"))
	or(&s.AuditFile, filepath.Join(c.DataDir, "audit.log"))
	if len(s.SuperUsers) == 0 {
		s.SuperUsers = []string{auth.LocalPrefix + enroll.Admin}
	}
}

func (s *Security) validate(p *problems) {
	if (s.Cert == "") != (s.Key == "") || (s.Cert == "") != (s.CA == "") {
		p.add("--tls-cert", s.Cert, "give --tls-cert, --tls-key and --tls-ca together")
	}
	if s.Cert != "" && s.JoinSecretFile+s.GatewaySecretFile != "" {
		p.add("--tls-cert", s.Cert, "omit --join-secret-file and --gateway-secret-file, which are for the built-in CA")
	}
	if (s.PublicCert == "") != (s.PublicKey == "") {
		p.add("--tls-public-cert", s.PublicCert, "give --tls-public-cert and --tls-public-key together")
	}
	if s.Principal != PrincipalDN && s.Principal != PrincipalCN {
		p.add("--tls-principal", s.Principal, "use %s or %s", PrincipalDN, PrincipalCN)
	}
	if rules, err := pki.ParseMappingRules(s.PrincipalMappingRules); err != nil {
		p.add("--tls-principal-mapping-rules", s.PrincipalMappingRules, "%v", err)
	} else if len(rules) > 0 && s.Principal == PrincipalCN {
		p.add("--tls-principal-mapping-rules", s.PrincipalMappingRules, "give either this or --tls-principal %s", PrincipalCN)
	}
	for _, host := range s.Hosts {
		if err := pki.CheckHost(host); err != nil {
			p.add("--tls-hosts", host, "%v", err)
		}
	}
	for _, principal := range s.SuperUsers {
		kind, name, _ := strings.Cut(principal, ":")
		knownKind := kind+":" == auth.UserPrefix || kind+":" == auth.LocalPrefix
		if !knownKind || name == "" || name == auth.Wildcard {
			p.add("--super-users", principal, "use User:NAME or Local:NAME, with semicolons between several; in a YAML list in brackets, put a name with commas in quotes")
		}
	}
	if s.MaxSession != 0 && s.MaxSession < time.Second {
		p.add("--sasl-max-session", s.MaxSession, "use 1s or more, or 0 for no limit")
	}
	s.OAuth.validate(p)
	if s.Enabled {
		return
	}
	// A node that ignored these would look secured, and not be.
	for _, set := range []struct{ flag, value string }{
		{"--tls-client-ca", s.ClientCA}, {"--tls-public-cert", s.PublicCert}, {"--oauth-jwks-url", s.OAuth.JWKSURL},
		{"--gateway-secret-file", s.GatewaySecretFile},
	} {
		if set.value != "" {
			p.add(set.flag, withoutPassword(set.value), "it needs --secure")
		}
	}
	if s.AdminPassword != "" {
		p.add("--admin-password-file", "", "it needs --secure or --join-secret-file")
	}
	if s.ACLAllowUnnamed {
		p.add("--acl-allow-unnamed", true, "it needs --secure")
	}
	if s.ACLReportOnly {
		p.add("--acl-report-only", true, "it needs --secure")
	}
}

func (o *OAuth) validate(p *problems) {
	if *o == (OAuth{}) || *o == (OAuth{Claim: "sub"}) {
		return
	}
	if err := oauth.CheckURL(o.JWKSURL); err != nil {
		p.add("--oauth-jwks-url", withoutPassword(o.JWKSURL), "%v", err)
	}
	if o.Issuer == "" {
		p.add("--oauth-issuer", "", `give the "iss" claim of the tokens`)
	}
	if err := oauth.CheckWebURL(o.Issuer); err != nil && o.ConsoleClientID != "" {
		p.add("--oauth-issuer", o.Issuer, "%v", err)
	}
	if o.ConsoleClientID == "" && o.ConsoleSecretFile+o.ConsoleScopes != "" {
		p.add("--oauth-console-client-id", "", "give the console's client id, or leave out the other --oauth-console flags")
	}
	if o.Audience != "" && o.AnyAudience {
		p.add("--oauth-any-audience", true, "give either this or --oauth-audience")
	}
	if o.Audience == "" && !o.AnyAudience {
		p.add("--oauth-audience", "", `give the "aud" claim of the tokens: without it, tokens for any other service would be accepted (--oauth-any-audience allows that)`)
	}
	o.validateClaims(p)
}

func (o *OAuth) validateClaims(p *problems) {
	if strings.Contains(o.Claim, ",") {
		p.add("--oauth-claim", o.Claim, "give one claim, and a second one with --oauth-fallback-claim")
	}
	if o.FallbackClaim == cmp.Or(o.Claim, "sub") || strings.Contains(o.FallbackClaim, ",") {
		p.add("--oauth-fallback-claim", o.FallbackClaim, "give one claim that is not --oauth-claim")
	}
	if o.GroupsClaim == "" && (o.TrustMissingGroups || o.GroupsScopes != "") {
		p.add("--oauth-groups-claim", "", "give the claim with the groups, or leave out --oauth-trust-missing-groups and --oauth-groups-scopes")
	}
}

// certificateHosts are the names and addresses at which the node may be reached.
func (c *Config) certificateHosts(more ...string) []string {
	hostname, _ := os.Hostname() // without one there is one name less
	hosts := slices.Concat(more, c.Security.Hosts, c.HTTPAllowedHosts, []string{hostname, "localhost", "127.0.0.1", "::1"})
	addrs := []string{c.HTTPAddr, c.HTTPAdvertise, c.PeerAddr, c.PeerAdvertise, c.KafkaGatewayAddr, c.KafkaGatewayAdvertise}
	for _, l := range c.Listeners {
		addrs = append(addrs, l.Addr, l.Advertise)
	}
	for _, addr := range addrs {
		host, _, err := net.SplitHostPort(addr)
		if ip := net.ParseIP(host); addr == "auto" || err == nil && (host == "" || ip != nil && ip.IsUnspecified()) {
			host, _ = hostAddress()
		}
		hosts = append(hosts, host)
	}
	for i, host := range hosts {
		if ip, err := netip.ParseAddr(host); err == nil {
			hosts[i] = ip.WithZone("").String()
		} else if hosts[i] = strings.ToLower(strings.TrimSuffix(host, ".")); host == "*" || strings.Trim(host, legalName+"*") != "" {
			hosts[i] = ""
		}
	}
	slices.Sort(hosts)
	return slices.DeleteFunc(slices.Compact(hosts), func(host string) bool { return host == "" })
}

// accessFlags returns the settings that decide who is admitted and differ from their defaults, for
// backups. It omits those that relax security while a cluster is being secured.
func (c *Config) accessFlags() map[string]string {
	s, flags := &c.Security, make(map[string]string)
	for _, f := range []struct{ name, value, standard string }{
		{"cluster", c.Cluster, "default"},
		{"tls-hosts", strings.Join(s.Hosts, ","), ""},
		{"tls-client-ca", s.ClientCA, ""},
		{"tls-principal", s.Principal, PrincipalDN},
		{"tls-principal-mapping-rules", s.PrincipalMappingRules, ""},
		{"acl-allow-unnamed", strconv.FormatBool(s.ACLAllowUnnamed), "false"},
		{"sasl-max-session", s.MaxSession.String(), "0s"},
		{"oauth-jwks-url", withoutPassword(s.OAuth.JWKSURL), ""},
		{"oauth-issuer", s.OAuth.Issuer, ""},
		{"oauth-audience", s.OAuth.Audience, ""},
		{"oauth-any-audience", strconv.FormatBool(s.OAuth.AnyAudience), "false"},
		{"oauth-claim", s.OAuth.Claim, "sub"},
		{"oauth-fallback-claim", s.OAuth.FallbackClaim, ""},
		{"oauth-groups-claim", s.OAuth.GroupsClaim, ""},
		{"oauth-groups-scopes", s.OAuth.GroupsScopes, ""},
		{"oauth-trust-missing-groups", strconv.FormatBool(s.OAuth.TrustMissingGroups), "false"},
		{"oauth-ca", s.OAuth.CA, ""},
	} {
		if f.value != "" && f.value != f.standard {
			flags[f.name] = f.value
		}
	}
	return flags
}
