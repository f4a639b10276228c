package testcluster

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func passwordMechanisms(user, password string) []sasl.Mechanism {
	login := scram.Auth{User: user, Pass: password}
	return []sasl.Mechanism{login.AsSha256Mechanism(), login.AsSha512Mechanism(), plain.Auth{User: user, Pass: password}.AsMechanism()}
}

func (s *secured) bearer(t *testing.T, user string, expires time.Time) sasl.Mechanism {
	return oauth.Auth{Token: s.token(t, user, "raftsman", expires)}.AsMechanism()
}

// loggedIn returns a new connection without a client certificate, and with a SASL login.
func (s *secured) loggedIn(t *testing.T, addr string, m sasl.Mechanism) *wire {
	t.Helper()
	w := dialWire(t, addr, s.tlsOf(t, ""), nil)
	_, err := w.login(m, 1)
	mustSucceed(t, err)
	return w
}

// wantRightsOfReader requires that a connection has the rights of one who may only read the topic.
func (w *wire) wantRightsOfReader(t *testing.T, what string) {
	t.Helper()
	wantErrors(t, what, w.ask(t, fetchFrom(ordersTopic, 0)))
	wantErrors(t, what, w.ask(t, describeEveryACL()), kerr.ClusterAuthorizationFailed)
}

// foreignTLS has a certificate for the superuser from another CA.
func (s *secured) foreignTLS(t *testing.T) *tls.Config {
	ca, err := pki.NewAuthority("test", time.Now())
	mustSucceed(t, err)
	text := (&secured{ca: ca}).keyPair(t, pki.Identity{Name: "admin"})
	pair, err := tls.X509KeyPair(text, text)
	mustSucceed(t, err)
	cfg := s.tlsOf(t, "")
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return cfg
}

func testKafkaLogins(t *testing.T, s *secured) {
	user, hour := s.userWith(t, onTopic(opRead)), time.Now().Add(time.Hour)
	s.setPassword(t, user, 1, 2)
	good := append(passwordMechanisms(user, userPassword), s.bearer(t, user, hour))
	bad := slices.Concat(passwordMechanisms(user, "wrong"), passwordMechanisms("nobody", userPassword)[1:], []sasl.Mechanism{
		plain.Auth{Zid: "admin", User: user, Pass: userPassword}.AsMechanism(),
		oauth.Auth{Token: s.token(t, user, "another service", hour)}.AsMechanism(), s.bearer(t, user, time.Now().Add(-time.Second)),
	})
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		addr := d.addrs[0]
		connect := func() *wire { return dialWire(t, addr, s.tlsOf(t, ""), nil) }
		for _, m := range good {
			for handshake := range int16(2) {
				w := connect()
				if _, err := w.login(m, handshake); err != nil {
					t.Fatalf("%s after SaslHandshake version %d: %v", m.Name(), handshake, err)
				}
				w.wantRightsOfReader(t, m.Name())
			}
		}
		dialWire(t, addr, s.tlsOf(t, user), nil).wantRightsOfReader(t, "certificate")
		dialWire(t, addr, s.foreignTLS(t), nil).wantClosed(t, metadataOf(ordersTopic))

		both := dialWire(t, addr, s.tlsOf(t, "admin"), nil)
		_, err := both.login(good[0], 1)
		mustSucceed(t, err)
		both.wantRightsOfReader(t, "SASL goes before a certificate")

		wires, errs := make([]*wire, len(bad)), make(chan error)
		for i, m := range bad { // together, because a refusal is delayed
			wires[i] = connect()
			go func() {
				_, err := wires[i].login(m, 1)
				errs <- err
			}()
		}
		for range bad {
			if err := <-errs; !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("wrong credentials: %v", err)
			}
		}
		for _, w := range wires {
			w.wantClosed(t, metadataOf(ordersTopic))
		}

		w := connect()
		resp := w.ask(t, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "GSSAPI"}).(*kmsg.SASLHandshakeResponse)
		wantErrors(t, "GSSAPI", resp, kerr.UnsupportedSaslMechanism)
		if offered := slices.Sorted(slices.Values(resp.SupportedMechanisms)); !slices.Equal(offered, []string{"OAUTHBEARER", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}) {
			t.Errorf("mechanisms %v", offered)
		}
		w.wantClosed(t, metadataOf(ordersTopic))
		wantErrors(t, "no handshake", connect().ask(t, new(kmsg.SASLAuthenticateRequest)), kerr.IllegalSaslState)
	})
}

func authorization(value string) http.Header { return http.Header{"Authorization": {value}} }

func basic(user, password string) http.Header {
	return authorization("Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// wantPrincipal requires whose request a node takes a call with some headers for.
func (s *secured) wantPrincipal(t *testing.T, certified, addr string, header http.Header, want string) {
	t.Helper()
	if who := s.wantStatus(t, certified, addr, webCall{path: "/whoami", header: header}, http.StatusOK); !strings.Contains(who, `"User:`+want+`"`) {
		t.Errorf("the caller is %s, want %s", who, want)
	}
}

func fetchOrders(header http.Header) webCall {
	call := procedure("RecordService/Fetch", `{"topic":"orders","position":{"offset":0}}`)
	call.header = header
	return call
}

func testHTTPLogins(t *testing.T, s *secured) {
	user, hour := s.userWith(t, onTopic(opRead)), time.Now().Add(time.Hour)
	s.setPassword(t, user, 1)
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		addr := d.addrs[len(d.addrs)-1] // a node that has to ask the leader
		s.wantPrincipal(t, user, addr, nil, user)
		for _, header := range []http.Header{basic(user, userPassword), authorization("Bearer " + s.token(t, user, "raftsman", hour))} {
			s.wantPrincipal(t, "", addr, header, user)
			s.wantStatus(t, "", addr, fetchOrders(header), http.StatusOK)
			s.wantStatus(t, "", addr, webCall{path: "/cluster.json", header: header}, http.StatusForbidden)
		}
		for _, header := range []http.Header{
			basic(user, "wrong"), basic("nobody", userPassword), authorization("Digest x"),
			authorization("Bearer " + s.token(t, user, "another service", hour)), authorization("Bearer " + s.token(t, user, "raftsman", time.Now().Add(-time.Second))),
		} {
			for _, call := range []webCall{{path: "/whoami", header: header}, {path: "/metrics", header: header}, fetchOrders(header)} {
				// Wrong credentials are refused even beside a valid certificate.
				if resp := call.open(t, s.web(t, "admin"), addr); resp.StatusCode != http.StatusUnauthorized || resp.Header.Get("WWW-Authenticate") == "" {
					t.Errorf("%s with %.12s: %s, and the challenge %q", call.path, header.Get("Authorization"), resp.Status, resp.Header.Get("WWW-Authenticate"))
				}
			}
		}
		// gRPC's reflection is refused while the client is still sending.
		unfinished, sending := io.Pipe()
		defer sending.Close()
		resp, err := s.web(t, "").Post("https://"+addr+"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "application/grpc", unfinished)
		mustSucceed(t, err)
		defer resp.Body.Close()
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.Header.Get("Grpc-Status")+resp.Trailer.Get("Grpc-Status") != "16" {
			t.Errorf("anonymous reflection: %v, headers %v, trailers %v", err, resp.Header, resp.Trailer)
		}
		foreign := &http.Client{Transport: &http.Transport{TLSClientConfig: s.foreignTLS(t), DisableKeepAlives: true}}
		for _, url := range []string{"https://" + addr + "/whoami", "http://" + addr + "/whoami"} {
			if resp, err := foreign.Get(url); err == nil {
				if resp.Body.Close(); resp.StatusCode == http.StatusOK {
					t.Errorf("%s is served without valid credentials", url)
				}
			}
		}
	})
}

// KIP-368: a login ends with its token, unless the client has logged in again.
func testTokenExpiry(t *testing.T, s *secured) {
	user := s.userWith(t, onTopic(opRead))
	var lapsed, renewed []*wire
	var last time.Time
	for _, d := range s.kafkaDoors {
		// On a busy machine a token may expire before it is used: the next one lasts longer.
		for life, n := 2*time.Second, len(lapsed); len(lapsed) == n; life *= 2 {
			if end := time.Now().Add(life).Truncate(time.Second); end.After(last) {
				last = end
			}
			left := time.Until(last)
			one, other := dialWire(t, d.addrs[0], s.tlsOf(t, ""), nil), dialWire(t, d.addrs[0], s.tlsOf(t, ""), nil)
			lifetime, err := one.login(s.bearer(t, user, last), 1)
			_, first := other.login(s.bearer(t, user, last), 1)
			_, used := other.try(fetchFrom(ordersTopic, 0))
			_, again := other.login(s.bearer(t, user, last.Add(time.Hour)), 1)
			if err = errors.Join(err, first, used, again); err != nil && time.Now().After(last) {
				continue
			}
			if mustSucceed(t, err); lifetime <= 0 || lifetime > left {
				t.Errorf("%s: the login lasts %v, and its token %v", d.name, lifetime, left)
			}
			lapsed, renewed = append(lapsed, one), append(renewed, other)
		}
	}
	<-time.After(time.Until(last))
	for i, d := range s.kafkaDoors {
		lapsed[i].wantClosed(t, metadataOf(ordersTopic))
		renewed[i].wantRightsOfReader(t, d.name)
	}
}

func testOnlyGatewaysSpeakForOthers(t *testing.T, s *secured) {
	encoded := func(text string) []string { return []string{base64.StdEncoding.EncodeToString([]byte(text))} }
	const caller = `{"principal":"User:admin","host":"127.0.0.1","entry":"http"}`
	const origin = `{"entry":"http","host":"127.0.0.1","encrypted":true,"subject":"CN=admin","common_name":"admin","not_after":"2100-01-01T00:00:00Z"}`
	user := s.userWith(t, onTopic(opRead))
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		addr := d.addrs[len(d.addrs)-1]
		for _, header := range []http.Header{{"Raftsman-Caller": encoded(caller)}, {"Raftsman-Origin": encoded(origin)}} {
			s.wantPrincipal(t, stranger, addr, header, stranger)
			for _, call := range []webCall{{path: "/metrics", header: header}, {path: "/nodes", header: header}, fetchOrders(header)} {
				s.wantStatus(t, "", addr, call, http.StatusUnauthorized)
				s.wantStatus(t, stranger, addr, call, http.StatusForbidden)
			}
		}
		// A request that had passed two nodes would not be sent on to the leader.
		s.wantStatus(t, user, addr, fetchOrders(http.Header{"Raftsman-Hops": {"2"}}), http.StatusOK)
	})
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		for _, certified := range []string{"", "admin"} {
			for _, mechanism := range []string{"RAFTSMAN-ASSERT", "RAFTSMAN-RELAY"} {
				w := dialWire(t, d.addrs[0], s.tlsOf(t, certified), nil)
				wantErrors(t, mechanism, w.ask(t, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}), kerr.UnsupportedSaslMechanism)
				w.wantClosed(t, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(caller)})
			}
		}
	})
}

// Nodes see the client's address, not the gateway's.
func testHostACLs(t *testing.T, s *secured) {
	elsewhere := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}
	ln, err := net.ListenTCP("tcp", elsewhere)
	if err != nil {
		t.Skip("this system has one loopback address:", err)
	}
	ln.Close()
	user := s.unique("user")
	acl := onTopic(opRead).allow(user)
	acl.Host = elsewhere.IP.String()
	s.createACLs(t, acl)
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		dialWire(t, d.addrs[0], s.tlsOf(t, user), elsewhere).wantRightsOfReader(t, "from its address")
		wantErrors(t, "from the gateway's address", s.ask(t, user, d, fetchFrom(ordersTopic, 0)), kerr.TopicAuthorizationFailed)
	})
	remote := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tlsOf(t, user), DialContext: (&net.Dialer{LocalAddr: elsewhere}).DialContext, DisableKeepAlives: true}}
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		addr := d.addrs[len(d.addrs)-1]
		if status, body := fetchOrders(nil).do(t, remote, addr); status != http.StatusOK {
			t.Errorf("from its address: %d %s", status, body)
		}
		s.wantStatus(t, user, addr, fetchOrders(http.Header{"X-Forwarded-For": {acl.Host}}), http.StatusForbidden)
	})
}

// A producer with acks=0 learns of a failure by the end of its connection, and what it wrote
// before it closed the connection itself is stored.
func testAcksZeroOverTLS(t *testing.T, s *secured) {
	user := s.userWith(t, onTopic(opWrite))
	unacknowledged := produceTo(ordersTopic, "unacknowledged")
	unacknowledged.Acks = 0
	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		const batches = 20
		end := s.endOf(t, ordersTopic)
		outsider := s.unique("user")
		denied := dialWire(t, d.addrs[0], s.tlsOf(t, outsider), nil)
		mustSucceed(t, denied.send(unacknowledged))
		s.audit.await(t, outsider, "result", "denied", "request", "Produce")
		if d.entry == "kafka" { // a gateway takes a node's hang-up for a change of leader
			if _, err := denied.frame(); !errors.Is(err, io.EOF) {
				t.Errorf("a denied producer reads %v, want an orderly end", err)
			}
		}
		w := dialWire(t, d.addrs[0], s.tlsOf(t, user), nil)
		for range batches {
			mustSucceed(t, w.send(unacknowledged))
		}
		mustSucceed(t, w.Close())
		testwait.True(t, "all batches to be stored", func() bool { return s.endOf(t, ordersTopic) >= end+batches })
		if got := s.endOf(t, ordersTopic) - end; got != batches {
			t.Errorf("%d records were stored, want %d", got, batches)
		}
	})
}
