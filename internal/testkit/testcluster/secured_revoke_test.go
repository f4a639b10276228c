package testcluster

import (
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

const afterRevocation = "written after the revocation"

// openSession makes a fetch session at the end of the topic, and returns its next request.
func (s *secured) openSession(t *testing.T, w *wire) *kmsg.FetchRequest {
	t.Helper()
	req := fetchFrom(ordersTopic, s.endOf(t, ordersTopic))
	req.SessionEpoch = 0
	resp := w.ask(t, req).(*kmsg.FetchResponse)
	if errorsIn(resp) != nil || resp.SessionID == 0 {
		t.Fatalf("no session: %+v", resp)
	}
	req.SessionID, req.SessionEpoch, req.Topics = resp.SessionID, 1, nil
	return req
}

// park sends a fetch that waits for the next record.
func (s *secured) park(t *testing.T, w *wire) *kmsg.FetchRequest {
	t.Helper()
	req := fetchFrom(ordersTopic, s.endOf(t, ordersTopic))
	wantErrors(t, "before the revocation", w.ask(t, req))
	req.MinBytes, req.MaxWaitMillis = 1, 50_000
	mustSucceed(t, w.send(req))
	return req
}

// follow opens a Consume stream, and returns once it has delivered a record.
func (s *secured) follow(t *testing.T, user, addr string, header http.Header) io.Reader {
	t.Helper()
	call := procedure("RecordService/Consume", `{"topic":"orders","text":true,"position":{"offset":0}}`)
	call.header = header
	stream := call.open(t, s.web(t, user), addr).Body
	if message, status := nextMessage(t, stream); status != 0 {
		t.Fatalf("the stream has ended: %s", message)
	}
	return stream
}

// wantEnd requires that a stream ends with a status, and without a record from after the revocation.
func wantEnd(t *testing.T, stream io.Reader, secret string, want int) {
	t.Helper()
	for status := 0; status == 0; {
		var message string
		if message, status = nextMessage(t, stream); strings.Contains(message, secret) || status != 0 && status != want {
			t.Fatalf("the stream has %s, want an end with status %d", message, want)
		}
	}
}

// streamAddrs are the leader of the topic, a node that has to ask it, and the gateway.
func (s *secured) streamAddrs() []string {
	return []string{s.httpDoors[0].addrs[0], s.httpDoors[0].addrs[1], s.httpDoors[1].addrs[0]}
}

func testRevocation(t *testing.T, s *secured) {
	user, secret := s.userWith(t, onTopic(opRead), onCluster(opDescribe)), s.unique(afterRevocation)
	leader := s.wire(t, user, s.Brokers()[0])
	incremental := s.openSession(t, leader)
	parked := make(map[*wire]*kmsg.FetchRequest)
	for _, d := range s.kafkaDoors {
		w := dialWire(t, d.addrs[0], s.tlsOf(t, user), nil)
		parked[w] = s.park(t, w)
	}
	var streams []io.Reader
	for _, addr := range s.streamAddrs() {
		streams = append(streams, s.follow(t, user, addr, nil))
	}
	events := webCall{path: "/api/dashboard/events"}.open(t, s.web(t, user), s.httpDoors[0].addrs[0])

	s.revoke(t, user)
	s.append(t, ordersTopic, secret)

	wantDenied := func(what string, resp kmsg.Response) {
		if wantErrors(t, what, resp, kerr.TopicAuthorizationFailed); strings.Contains(string(resp.AppendTo(nil)), secret) {
			t.Errorf("%s has the record", what)
		}
	}
	wantDenied("the session", leader.ask(t, incremental))
	for w, req := range parked {
		resp, err := w.receive(req)
		mustSucceed(t, err)
		wantDenied("a parked fetch", resp)
	}
	for _, stream := range streams {
		wantEnd(t, stream, secret, http.StatusForbidden)
	}
	s.createTopic(t, s.unique(ordersTopic)) // news for the dashboard
	if _, err := io.Copy(io.Discard, events.Body); err != nil || events.StatusCode != http.StatusOK {
		t.Errorf("the dashboard's events began with %s and ended with %v", events.Status, err)
	}

	s.createACLs(t, onTopic(opRead).allow(user))
	incremental.SessionEpoch++
	if resp := leader.ask(t, incremental); !strings.Contains(string(resp.AppendTo(nil)), secret) {
		t.Errorf("the session does not go on with a new ACL: %+v", resp)
	}
}

func testFetchSessionOwner(t *testing.T, s *secured) {
	owner := s.wire(t, s.userWith(t, onTopic(opRead)), s.Brokers()[0])
	other := s.wire(t, "admin", s.Brokers()[0])
	incremental := s.openSession(t, owner)
	wantErrors(t, "another principal", other.ask(t, incremental), kerr.FetchSessionIDNotFound)
	closing := *incremental
	closing.SessionEpoch = -1
	other.ask(t, &closing)
	wantErrors(t, "the owner, after another has tried to use and close its session", owner.ask(t, incremental))
}

// Deleting a user ends its connections and streams, although its ACLs remain.
func testDeletedUser(t *testing.T, s *secured) {
	user, secret := s.userWith(t, onTopic(opRead)), s.unique(afterRevocation)
	s.setPassword(t, user, 1)
	login := passwordMechanisms(user, userPassword)[0]
	var idle []*wire
	parked := make(map[*wire]*kmsg.FetchRequest)
	for _, d := range s.kafkaDoors {
		unused, used, waiting := s.loggedIn(t, d.addrs[0], login), s.loggedIn(t, d.addrs[0], login), s.loggedIn(t, d.addrs[0], login)
		used.wantRightsOfReader(t, d.name)
		idle, parked[waiting] = append(idle, unused, used), s.park(t, waiting)
	}
	var streams []io.Reader
	for _, addr := range s.streamAddrs() {
		streams = append(streams, s.follow(t, "", addr, basic(user, userPassword)))
	}

	deletion := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: 1}}}
	s.change(t, deletion, new(kmsg.DescribeUserSCRAMCredentialsRequest))
	s.append(t, ordersTopic, secret)

	for _, w := range idle {
		w.wantClosed(t, metadataOf(ordersTopic))
	}
	for w, req := range parked {
		if resp, err := w.receive(req); err == nil && strings.Contains(string(resp.AppendTo(nil)), secret) {
			t.Error("a parked fetch has the record")
		}
		w.wantClosed(t, metadataOf(ordersTopic))
	}
	for i, addr := range s.streamAddrs() {
		wantEnd(t, streams[i], secret, http.StatusUnauthorized)
		s.wantStatus(t, "", addr, fetchOrders(basic(user, userPassword)), http.StatusUnauthorized)
	}
}

func testRecreatedUser(t *testing.T, s *secured) {
	user := s.userWith(t, onTopic(opRead))
	s.setPassword(t, user, 1)
	login := passwordMechanisms(user, userPassword)[0]
	var quiet []*wire
	for _, d := range s.kafkaDoors {
		unused, used := s.loggedIn(t, d.addrs[0], login), s.loggedIn(t, d.addrs[0], login)
		s.administer(t, setCredential(t, user, 1)) // a new password ends no login
		used.wantRightsOfReader(t, d.name)
		quiet = append(quiet, unused, used)
	}
	deletion := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: 1}}}
	s.change(t, deletion, new(kmsg.DescribeUserSCRAMCredentialsRequest))
	s.setPassword(t, user, 1)
	for _, w := range quiet {
		w.wantClosed(t, metadataOf(ordersTopic))
	}
}

// The node closes the connection without waiting for a request.
func testDeniedGateway(t *testing.T, s *secured) {
	pair, cfg := s.keyPair(t, pki.Identity{Role: auth.Gateway, Name: "stolen"}), s.tlsOf(t, "")
	cert, err := tls.X509KeyPair(pair, pair)
	mustSucceed(t, err)
	cfg.Certificates = []tls.Certificate{cert}
	w := dialWire(t, s.Brokers()[0], cfg, nil)
	wantErrors(t, "before", w.ask(t, metadataOf(ordersTopic)))
	mustSucceed(t, os.WriteFile(filepath.Join(s.Member(1).cfg.DataDir, "security", "deny"), []byte("Gateway:stolen"), 0o600))
	if _, err := w.frame(); err == nil || os.IsTimeout(err) {
		t.Errorf("the connection stays open: %v", err)
	}
}

func testEnforcementWithoutEtcd(t *testing.T, s *secured) {
	user, revoked := s.userWith(t, onTopic(opRead)), s.userWith(t, onTopic(opRead))
	s.setPassword(t, user, 2)
	s.revoke(t, revoked)
	login := passwordMechanisms(user, userPassword)[1]
	check := func(t *testing.T, kafkaAddr, httpAddr string) {
		t.Helper()
		w := s.loggedIn(t, kafkaAddr, login)
		testwait.True(t, "an allowed request", func() bool { return errorsIn(w.ask(t, metadataOf(ordersTopic))) == nil })
		wantErrors(t, "denied", w.ask(t, produceTo(ordersTopic, "denied")), kerr.TopicAuthorizationFailed)
		wantErrors(t, "revoked", dialWire(t, kafkaAddr, s.tlsOf(t, revoked), nil).ask(t, metadataOf(ordersTopic)), kerr.TopicAuthorizationFailed)
		dialWire(t, kafkaAddr, s.tlsOf(t, ""), nil).wantClosed(t, metadataOf(ordersTopic))
		s.wantStatus(t, "", httpAddr, fetchOrders(basic(user, userPassword)), http.StatusOK)
		s.wantStatus(t, revoked, httpAddr, fetchOrders(nil), http.StatusForbidden)
		s.wantStatus(t, "", httpAddr, fetchOrders(nil), http.StatusUnauthorized)
	}
	kafkaAddr, httpAddr := s.Brokers()[2], s.httpDoors[0].addrs[2]
	s.Etcd.Cut()
	defer s.Etcd.Mend(t)
	check(t, s.Brokers()[0], s.httpDoors[0].addrs[0])
	check(t, s.kafkaDoors[2].addrs[0], s.httpDoors[1].addrs[0])

	s.disconnect()
	s.Member(3).Node.Hurry()
	s.Stop(3)
	s.Restart(3)
	check(t, kafkaAddr, httpAddr)

	s.disconnect()
	s.Member(3).Node.Hurry()
	s.Stop(3)
	mustSucceed(t, os.Remove(filepath.Join(s.Member(3).cfg.DataDir, "view.json")))
	s.launch(3)
	defer s.Stop(3)
	// Without ACLs the node serves nobody. It may leave a client waiting instead of refusing it.
	impatient := &http.Client{Timeout: 500 * time.Millisecond, Transport: &http.Transport{TLSClientConfig: s.tlsOf(t, revoked), DisableKeepAlives: true}}
	w := dialWire(t, kafkaAddr, s.tlsOf(t, revoked), nil)
	answered := make(chan error, 1)
	go func() {
		_, err := w.try(metadataOf(ordersTopic))
		answered <- err
	}()
	if resp, err := impatient.Get("https://" + httpAddr + "/whoami"); err == nil {
		if resp.Body.Close(); resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("without view.json: %s", resp.Status)
		}
	}
	defer time.AfterFunc(impatient.Timeout, func() { w.Close() }).Stop()
	if <-answered == nil {
		t.Error("without view.json a Kafka request is answered")
	}
}
