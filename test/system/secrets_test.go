//go:build system

package system

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/harness"
)

// traceText is an OpenTelemetry collector that keeps all it gets as text.
type traceText struct {
	collector.UnimplementedTraceServiceServer
	mu   sync.Mutex
	text strings.Builder
}

func (c *traceText) Export(_ context.Context, req *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.text.WriteString(req.String())
	return &collector.ExportTraceServiceResponse{}, nil
}

func (c *traceText) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.text.String()
}

func startTraceText(t *testing.T) (c *traceText, endpoint string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c, server := new(traceText), grpc.NewServer()
	collector.RegisterTraceServiceServer(server, c)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(ln) }) // it ends with Stop
	t.Cleanup(func() { server.Stop(); serving.Wait() })
	return c, "http://" + ln.Addr().String()
}

// secrets are texts that must appear nowhere, each with what it is.
type secrets struct {
	t     *testing.T
	texts map[string]string
}

// add notes a secret, also in the forms in which a program might print it, and returns it.
func (s secrets) add(what, secret string) string {
	s.t.Helper()
	if len(secret) < 12 {
		s.t.Fatalf("%s is too short to look for: %q", what, secret)
	}
	raw := []byte(secret)
	for _, form := range []string{secret, hex.EncodeToString(raw), strings.Trim(fmt.Sprint(raw), "[]")} {
		s.texts[form] = what
	}
	for skip := range 3 { // base64 depends on how many bytes come before
		whole := raw[skip:]
		s.texts[base64.StdEncoding.EncodeToString(whole[:len(whole)/3*3])] = what
	}
	return secret
}

// addKeys notes the private keys in PEM, and the keys of verifiers and of the CA in JSON.
func (s secrets) addKeys(what, text string) {
	s.t.Helper()
	text, before := strings.ReplaceAll(text, `\n`, "\n"), len(s.texts)
	// The first line of a key is mostly the name of its algorithm, which certificates have too.
	for _, found := range regexp.MustCompile(`PRIVATE KEY-----\n[\w+/]{48}([\w+/]{16})`).FindAllStringSubmatch(text, -1) {
		s.add(what, found[1])
	}
	for _, found := range regexp.MustCompile(`"(?:stored|server|token|decoy)_key":\s*"([^"]+)"`).FindAllStringSubmatch(text, -1) {
		if raw, err := base64.StdEncoding.DecodeString(s.add(what, found[1])); err == nil {
			s.add(what, string(raw))
		}
	}
	if len(s.texts) == before {
		s.t.Fatalf("found nothing new of %s", what)
	}
}

// absentFrom searches a text, which must have what shows that it is the right one.
func (s secrets) absentFrom(where, text string, has ...string) {
	s.t.Helper()
	for _, want := range has {
		if !strings.Contains(text, want) {
			s.t.Errorf("%s lacks %q", where, want)
		}
	}
	for secret, what := range s.texts {
		if at := strings.Index(text, secret); at >= 0 {
			s.t.Errorf("%s has %s: %q", where, what, text[max(0, at-200):at+len(secret)])
			return
		}
	}
}

// TestNoSecretIsShown logs in rightly and wrongly by every mechanism, at a node and through a
// gateway, and then searches all that the processes and the diagnostic commands write.
func TestNoSecretIsShown(t *testing.T) {
	t.Parallel()
	t.Run("embedded etcd", func(t *testing.T) { t.Parallel(); showsNoSecret(t, false) })
	t.Run("own etcd", func(t *testing.T) { t.Parallel(); showsNoSecret(t, true) })
}

func showsNoSecret(t *testing.T, ownEtcd bool) {
	s, hidden := newSite(t, 3), secrets{t, map[string]string{}} // machine 3 runs the gateway
	in := func(name string) string { return filepath.Join(s.Dir, name) }
	traces, endpoint := startTraceText(t)
	public, issuer, _ := ed25519.GenerateKey(nil) // the system's randomness does not fail
	_, forger, _ := ed25519.GenerateKey(nil)
	jwks := writeText(t, in("jwks.json"), fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public)))
	talkative := []string{"--log-level", "debug", "--log-requests", "--pprof", "--trace-endpoint", endpoint, "--trace-sample", "1"}
	settings := "secure: true\nsuper-users: User:admin;User:alice;User:CN=alice\noauth-issuer: issuer\noauth-audience: raftsman\noauth-jwks-url: file://" + jwks + "\n"
	etcdctl := s.adminEtcdctl
	if ownEtcd {
		password := hidden.add("etcd's password", rand.Text())
		s.SpawnEtcd(1, "http", "--bcrypt-cost", "4")
		waitFor(t, "etcd", time.Minute, func() bool { return strings.Contains(s.tryEtcdctl("", "endpoint", "health"), "is healthy") })
		s.etcdctl("user", "add", "root:"+password)
		s.etcdctl("auth", "enable")
		settings += "etcd-endpoints: [" + s.EtcdURL[0] + "]\netcd-user: root:" + password + "\n"
		etcdctl = func(args ...string) (string, error) {
			return s.etcdctl(append(args, "--user", "root:"+password)...), nil
		}
	}
	// Under systemd, standard output is a log too.
	s.up(1, append(talkative, "--bootstrap", "--config", writeText(t, in("first.yaml"), settings))...)
	hidden.add("the administrator's password", s.adminProfile().Password)
	addToken := func(token string) string { // its beginning is the CA's fingerprint
		token = strings.TrimSpace(token)
		hidden.add("a join token", token[len(token)-32:])
		return token
	}
	addToken(readText(t, s.data(1, "client", enroll.TokenFile)))
	token := addToken(s.admin("security", "join-token"))
	joining := func(token string) string {
		return writeText(t, in("second.yaml"), settings+"join: "+s.HTTP[0]+"\njoin-token: "+token+"\n")
	}
	s.refuses(2, "join token", append(talkative, "--config", joining(addToken(token[:len(token)-16]+rand.Text()[:16])))...)
	config := joining(token)
	s.up(2, append(talkative, "--config", config)...)

	s.admin("security", "certificate", "edge", "--gateway", "--hosts", "127.0.0.1", "--dir", in("edge"))
	s.serve[2] = []string{
		harness.Binary(t, "raftsman"), "gateway", "--nodes", s.Kafka[0], "--http-nodes", s.HTTP[0], "--addr", s.Kafka[2], "--http-addr", s.HTTP[2],
		"--tls-cert", in("edge/cert.pem"), "--tls-key", in("edge/cert.pem"), "--tls-ca", in("edge/ca.pem"),
	}
	s.up(3, talkative...)
	password, wrong := hidden.add("a password", rand.Text()), hidden.add("a wrong password", rand.Text())
	if _, err := s.try(password, "user", "create", "alice", "--password-stdin"); err != nil {
		t.Fatal(err)
	}
	s.admin("security", "certificate", "alice", "--dir", in("alice"))
	s.admin("topic", "create", "traced", "--partitions", "1")

	bearer := func(name string, key ed25519.PrivateKey, left time.Duration) profile.Profile {
		claims := jwt.MapClaims{"iss": "issuer", "aud": "raftsman", "sub": "alice", "exp": time.Now().Add(left).Unix()}
		signed, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		hidden.add("a bearer token", signed[strings.LastIndex(signed, ".")+1:])
		return profile.Profile{TokenFile: writeText(t, in(name), signed)}
	}
	foreign := enroll.Dir(in("foreign"))
	if other, err := pki.NewAuthority("default", time.Now()); err != nil || foreign.IssueLocally(other, 1, nil) != nil {
		t.Fatal("cannot make a certificate of another CA", err)
	}
	right := []profile.Profile{bearer("valid", issuer, time.Hour), {Cert: in("alice/cert.pem"), Key: in("alice/cert.pem")}}
	refused := []profile.Profile{
		bearer("forged", forger, time.Hour), bearer("expired", issuer, -time.Hour), {Cert: foreign.KeyPair(), Key: foreign.KeyPair()},
		{TokenFile: writeText(t, in("malformed"), hidden.add("a malformed token", rand.Text()))},
	}
	for _, m := range []string{auth.Plain, auth.ScramSHA256, auth.ScramSHA512} {
		right = append(right, profile.Profile{Mechanism: m, User: "alice", Password: password})
		refused = append(refused, profile.Profile{Mechanism: m, User: "alice", Password: wrong}, profile.Profile{Mechanism: m, User: "nobody", Password: password})
	}
	for _, at := range []int{0, 2} {
		for i, p := range append(right, refused...) {
			p.CA, p.Brokers = s.adminProfile().CA, []string{s.Kafka[at]}
			s.until(fmt.Sprintf("login %d at machine %d", i, at+1), func() error { // a node learns of a new user shortly
				status, _, _ := getAs(t, p, "https://"+s.HTTP[at]+"/nodes")
				if err := pingAs(t, p, s.Kafka[at]); (err == nil) != (i < len(right)) || (status == http.StatusOK) != (i < len(right)) {
					return fmt.Errorf("HTTP status %d, Kafka: %v", status, err)
				}
				return nil
			})
			if i < len(right) {
				s.produceAs(p, s.HTTP[at])
			}
		}
	}

	s.awaitHolders(1, 2)
	users, err := etcdctl("get", "--prefix", "/raftsman/default/users/", "--print-value-only")
	if err != nil {
		t.Fatal(err)
	}
	hidden.addKeys("a SCRAM verifier", users)
	hidden.addKeys("the CA's key", readText(t, s.data(1, "security", "authority.json")))
	for _, name := range []string{s.data(1, "security", "node.pem"), s.data(2, "security", "node.pem"), in("edge/cert.pem"), in("alice/cert.pem")} {
		hidden.addKeys("a private key", readText(t, name))
	}

	for id := range 3 {
		_, metrics, _ := getAs(t, s.adminProfile(), "https://"+s.HTTP[id]+"/metrics")
		hidden.absentFrom("/metrics", metrics, "raftsman_tls_certificate_expiry_seconds")
	}
	for _, format := range []string{"table", "json", "yaml"} {
		hidden.absentFrom("config print", s.admin("config", "print", "--config", config, "-o", format), "join-token", "etcd-user")
	}
	command(t, "", "env", "RAFTSMAN_JOIN_TOKEN="+token, "RAFTSMAN_PROFILE_FILE="+s.data(1, "client", profile.FileName), harness.Binary(t, "raftsman"),
		"debug", "bundle", "--file", in("bundle.tar.gz"), "--config", config, "--log", s.Node(1).Log, "--log", s.data(1, "audit.log"),
		// An operator's slip must not leak either.
		"--log", s.data(1, "security", "authority.json"), "--log", s.data(1, "client", profile.FileName), "--log", writeText(t, in("users.json"), users))
	hidden.absentFrom("the debug bundle", string(command(t, "", "tar", "-xzOf", in("bundle.tar.gz"))), "RAFTSMAN_JOIN_TOKEN", "join-token:", "goroutine ", "raftsman_logins_total")

	for id := 3; id >= 1; id-- { // they flush their traces and audit logs
		s.Stop(id)
		hidden.absentFrom(s.Node(id).Name+"'s log", s.Node(id).Output(), "level=INFO")
	}
	hidden.absentFrom("the first log", s.Node(1).Output(), "level=DEBUG", "--join-token-file")
	hidden.absentFrom("the audit log", readText(t, s.data(1, "audit.log"))+readText(t, s.data(2, "audit.log")),
		`"result":"failed"`, `"result":"ok"`, auth.Plain, auth.ScramSHA256, auth.ScramSHA512, "OAUTHBEARER")
	hidden.absentFrom("the traces", traces.String(), "traced")
}

// produceAs writes a record to the topic "traced" over Kafka, and one over HTTP.
func (s *site) produceAs(p profile.Profile, httpAddr string) {
	t := s.t
	t.Helper()
	client, err := p.Kafka(dial.TCP(10*time.Second), kgo.SeedBrokers(p.Brokers...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := client.ProduceSync(ctx, &kgo.Record{Topic: "traced"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	url := "https://" + httpAddr + "/raftsman.v1.RecordService/Produce"
	if status, body, err := requestAs(t, p, http.MethodPost, url, `{"topic":"traced","records":[{"valueText":"x"}]}`); status != http.StatusOK {
		t.Fatalf("produce over HTTP: %d %s %v", status, body, err)
	}
}
