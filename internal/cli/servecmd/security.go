package servecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/base/suggest"
	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/pkg/node"
)

// securityFlags are what node.Security does not take as it is given.
type securityFlags struct {
	superUsers       string
	auditLog         string
	token, tokenFile string
	passwordFile     string
}

// bindCertificates binds what nodes and gateways have in common.
func bindCertificates(f *pflag.FlagSet, s *node.Security) {
	f.StringVar(&s.Cert, "tls-cert", "", "PEM file with a certificate of your own CA; turns security on, and is reloaded when it changes")
	f.StringVar(&s.Key, "tls-key", "", "PEM file with the key of --tls-cert")
	f.StringVar(&s.CA, "tls-ca", "", "PEM file with the CAs that sign the cluster's nodes and gateways")
	f.StringVar(&s.PublicCert, "tls-public-cert", "", "PEM file with a certificate for clients that connect by one of its names, such as a public CA's")
	f.StringVar(&s.PublicKey, "tls-public-key", "", "PEM file with the key of --tls-public-cert")
	f.StringVar(&s.ClientCA, "tls-client-ca", "", "PEM file with further CAs, which sign only clients")
	f.BoolVar(&s.AllowPlaintext, "allow-plaintext", false, "also serve connections without TLS or a login, as User:ANONYMOUS, while a running cluster is being secured; beyond loopback it needs --insecure")
	f.BoolVar(&s.PublicMetrics, "public-metrics", false, "serve /metrics without a login when security is on, except series that name topics, groups or mirrors")
}

// bindInsecure binds the setting that lets a node or a gateway serve strangers.
func bindInsecure(f *pflag.FlagSet, c *node.Config) {
	f.BoolVar(&c.Insecure, "insecure", false, "listen beyond loopback without security, so that anybody who connects can read and delete everything; it never turns security off")
}

// bindAccess binds the settings of logins and ACLs.
func (w *securityFlags) bindAccess(f *pflag.FlagSet, s *node.Security) {
	f.BoolVar(&s.Enabled, "secure", false, "require TLS, logins and ACLs on every port; a data directory that has run secured stays so")
	f.StringSliceVar(&s.Hosts, "tls-hosts", nil, "further host names and addresses for the certificate of the built-in CA")
	f.StringVar(&s.Principal, "tls-principal", node.PrincipalDN, "principal of a client certificate: dn (User:CN=alice,O=Example) or cn (User:alice)")
	f.StringVar(&s.PrincipalMappingRules, "tls-principal-mapping-rules", "", "rules that turn a client certificate's subject into a user name (ssl.principal.mapping.rules)")
	f.BoolVar(&s.ACLReportOnly, "acl-report-only", false, "allow what the ACLs deny, and write it to the audit log")
	f.BoolVar(&s.ACLAllowUnnamed, "acl-allow-unnamed", false, "let every principal use a resource that no ACL is about (allow.everyone.if.no.acl.found)")
	f.StringVar(&w.superUsers, "super-users", "Local:admin", "who needs no ACLs, separated by semicolons (super.users): User:NAME with any login, or Local:NAME with a password or a certificate of the built-in CA")
	f.DurationVar(&s.MaxSession, "sasl-max-session", 0, "how long a SASL login lasts before the client must log in again (connections.max.reauth.ms); 0: no limit")
	f.StringVar(&s.OAuth.JWKSURL, "oauth-jwks-url", "", "URL of the token issuer's keys; enables OAUTHBEARER and Bearer")
	f.StringVar(&s.OAuth.Issuer, "oauth-issuer", "", "required iss claim of tokens")
	f.StringVar(&s.OAuth.Audience, "oauth-audience", "", "accepted aud claims of tokens, separated by commas")
	f.BoolVar(&s.OAuth.AnyAudience, "oauth-any-audience", false, "accept the issuer's tokens for any audience or none, instead of --oauth-audience")
	f.StringVar(&s.OAuth.Claim, "oauth-claim", "sub", "claim of a token that names the user")
	f.StringVar(&s.OAuth.FallbackClaim, "oauth-fallback-claim", "", "claim that names a service whose token lacks --oauth-claim, such as sub; people's names must then be addresses")
	f.StringVar(&s.OAuth.GroupsClaim, "oauth-groups-claim", "", "claim of a token that names the user's groups, for ACLs with Group:NAME, such as groups or realm_access.roles")
	f.BoolVar(&s.OAuth.TrustMissingGroups, "oauth-trust-missing-groups", false, "a token without --oauth-groups-claim is in no group; only for issuers that always send a member's groups (default: every group's deny applies)")
	f.StringVar(&s.OAuth.GroupsScopes, "oauth-groups-scopes", "", "scopes without which the issuer lists only some groups, separated by spaces; every group's deny applies to a token that lacks one")
	f.StringVar(&s.OAuth.ConsoleClientID, "oauth-console-client-id", "", "the console's client id with --oauth-issuer; enables single sign-on")
	f.StringVar(&s.OAuth.ConsoleSecretFile, "oauth-console-secret-file", "", "file with the secret of that client (default: a public client)")
	f.StringVar(&s.OAuth.ConsoleScopes, "oauth-console-scopes", "", "scopes that the console requests besides openid, separated by spaces")
	f.StringVar(&s.OAuth.CA, "oauth-ca", "", "PEM file with the CAs that verify the token issuer (default: the system's, or the public ones if it has none)")
}

func (w *securityFlags) bind(f *pflag.FlagSet, s *node.Security) {
	bindCertificates(f, s)
	w.bindAccess(f, s)
	f.StringVar(&w.token, "join-token", "", "token with which a new node gets its certificate from the node at --join; turns security on")
	f.StringVar(&w.tokenFile, "join-token-file", "", "file with --join-token; a node that has its certificate does not need it to exist")
	f.StringVar(&s.JoinSecretFile, "join-secret-file", "", "file with the secret with which nodes get their certificates through --seeds; any line is accepted; turns security on")
	f.StringVar(&s.GatewaySecretFile, "gateway-secret-file", "", "file with the secret with which gateways get their certificates; any line is accepted")
	f.StringVar(&w.passwordFile, "admin-password-file", "", "file with the administrator's first password, used only when the cluster is first secured (default: a random one)")
	f.StringVar(&s.ClientDir, "client-dir", "", "where --bootstrap --secure writes the administrator's client settings (default: client in --data-dir)")
	f.StringVar(&s.DenyFile, "deny-file", "", "file with principals that this node refuses, one on each line (default: security/deny in --data-dir)")
	f.StringVar(&w.auditLog, "audit-log", "", "file of the audit log, - for standard output, or off (default: audit.log in --data-dir)")
}

// apply completes the settings.
func (w *securityFlags) apply(s *node.Security) {
	s.Enabled = s.Enabled || w.joins() || s.JoinSecretFile != ""
	s.SuperUsers = nil
	for principal := range strings.SplitSeq(w.superUsers, ";") {
		if principal = strings.TrimSpace(principal); principal != "" {
			s.SuperUsers = append(s.SuperUsers, principal)
		}
	}
	switch w.auditLog {
	case "-":
		s.Audit = os.Stdout
	case "off":
		s.Audit = io.Discard
	default:
		s.AuditFile = w.auditLog
	}
}

func (w *securityFlags) joins() bool { return w.token != "" || w.tokenFile != "" }

// joinToken waits for a file that the first node may be about to write. The token is empty if the
// file is gone and no longer needed.
func (w *securityFlags) joinToken(ctx context.Context, dataDir string, log *slog.Logger) (string, error) {
	if w.token != "" || w.tokenFile == "" {
		return strings.TrimSpace(w.token), nil
	}
	needed := !enroll.DirOf(dataDir).Enrolled()
	token, err := textio.ReadSecret(w.tokenFile)
	if needed && errors.Is(err, fs.ErrNotExist) {
		log.Info("waiting for the join token", "file", w.tokenFile)
		ctx, cancel := context.WithTimeout(ctx, enroll.JoinPatience)
		defer cancel()
		for errors.Is(err, fs.ErrNotExist) && pace.Sleep(ctx, 200*time.Millisecond) == nil {
			token, err = textio.ReadSecret(w.tokenFile)
		}
	}
	if token = strings.TrimSpace(token); err == nil && token == "" {
		err = errors.New("it is empty")
	}
	if err != nil && needed {
		return "", fmt.Errorf("--join-token-file %s: %w", w.tokenFile, err)
	}
	return token, nil
}

// adminPassword reads --admin-password-file, which a node no longer needs once it has run secured.
func (w *securityFlags) adminPassword(dataDir string) (string, error) {
	if w.passwordFile == "" || enroll.DirOf(dataDir).Secured() {
		return "", nil
	}
	text, err := textio.ReadSecret(w.passwordFile)
	if err == nil && strings.TrimSpace(text) == "" {
		err = errors.New("it is empty; put the password on its first line")
	}
	if err == nil {
		text, err = cmdutil.ReadPassword(strings.NewReader(text))
	}
	if err != nil {
		return "", fmt.Errorf("--admin-password-file %s: %w", w.passwordFile, err)
	}
	return text, nil
}

// announce tells the operator how to go on after a bootstrap. Only a terminal gets the token,
// because any other output may be a log.
func announce(out io.Writer, cfg *node.Config, httpAddr, token string, expires time.Time) {
	dir, _ := filepath.Abs(cmp.Or(cfg.Security.ClientDir, filepath.Join(cfg.DataDir, "client"))) // it was just written
	fmt.Fprintf(out, "The cluster is secured. To administer it:\n  export RAFTSMAN_PROFILE_FILE=%s\n", suggest.Quote(filepath.Join(dir, profile.FileName)))
	if token == "" || cfg.Security.JoinSecretFile != "" {
		return
	}
	how := "--join-token-file " + suggest.Quote(filepath.Join(dir, enroll.TokenFile)) + " # or a copy of it"
	inContainer := os.Getpid() == 1 // its runtime logs a terminal too
	if output.ScreenOf(out).Terminal && !inContainer {
		how = "--join-token " + token
	}
	fmt.Fprintf(out, "To add a node, until %s:\n  raftsman serve --data-dir DIR --join %s %s\n", expires.Format(time.RFC3339), httpAddr, how)
}
