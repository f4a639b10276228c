package testcluster

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

func testACLsOfGroups(t *testing.T, s *secured) {
	readers, interns := s.unique("readers"), s.unique("interns")
	allow, deny := onTopic(opRead).allow(""), onTopic(opRead).deny("")
	allow.Principal, deny.Principal = "Group:"+readers, "Group:"+interns
	s.createACLs(t, allow, deny)
	member, reader := s.unique("user"), s.userWith(t, onTopic(opRead))
	token := func(user string, groups ...string) string {
		return s.token(t, user, "raftsman", time.Now().Add(time.Hour), groups...)
	}
	bearer := func(user string, groups ...string) sasl.Mechanism {
		return oauth.Auth{Token: token(user, groups...)}.AsMechanism()
	}
	silentClaims := s.issuer.claims(reader, "raftsman", time.Now().Add(time.Hour), nil)
	delete(silentClaims, "groups")
	silent := sign(t, s.issuer.key, silentClaims)
	const cause = "its token does not tell its groups, so every group's deny applies (raftsman security check-token)"
	wantDenied := func(t *testing.T, what string, w *wire) {
		t.Helper()
		wantErrors(t, what, w.ask(t, fetchFrom(ordersTopic, 0)), kerr.TopicAuthorizationFailed)
	}

	throughEach(t, s.kafkaDoors, func(t *testing.T, d door) {
		addr := d.addrs[0]
		s.loggedIn(t, addr, bearer(reader)).wantRightsOfReader(t, "without groups")
		wantDenied(t, "another group", s.loggedIn(t, addr, bearer(member, "others")))
		wantDenied(t, "a deny wins over a group", s.loggedIn(t, addr, bearer(member, readers, interns)))
		wantDenied(t, "a deny wins over a user", s.loggedIn(t, addr, bearer(reader, interns)))

		w := s.loggedIn(t, addr, bearer(member, readers))
		w.wantRightsOfReader(t, "a member")
		_, err := w.login(bearer(member, readers), 1)
		mustSucceed(t, err)
		if _, err = w.login(bearer(member), 1); d.entry == "kafka" {
			mustSucceed(t, err)
			wantDenied(t, "after leaving the group", w)
		} else {
			w.wantClosed(t, fetchFrom(ordersTopic, 0))
		}

		withoutClaim := oauth.Auth{Token: silent}.AsMechanism()
		wantDenied(t, "a token without the claim", s.loggedIn(t, addr, withoutClaim))
		w = s.loggedIn(t, addr, bearer(reader))
		w.wantRightsOfReader(t, "before the claim is left out")
		_, err = w.login(withoutClaim, 1)
		if d.entry == "kafka" {
			mustSucceed(t, err)
			wantDenied(t, "after the claim was left out", w)
		} else {
			w.wantClosed(t, fetchFrom(ordersTopic, 0))
		}
	})
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		addr := d.addrs[len(d.addrs)-1] // a node that has to ask the leader
		header := authorization("Bearer " + token(member, readers))
		s.wantStatus(t, "", addr, fetchOrders(header), http.StatusOK)
		busy := token(member, append(randomNames(199, 4), readers)...)
		s.wantStatus(t, "", addr, fetchOrders(authorization("Bearer "+busy)), http.StatusOK)
		s.wantStatus(t, "", addr, fetchOrders(authorization("Bearer "+token(reader))), http.StatusOK)
		s.wantStatus(t, "", addr, fetchOrders(authorization("Bearer "+token(reader, interns))), http.StatusForbidden)
		if who := s.wantStatus(t, "", addr, webCall{path: "/whoami", header: header}, http.StatusOK); !strings.Contains(who, readers) {
			t.Errorf("the caller is %s", who)
		}

		header = authorization("Bearer " + silent)
		mustSucceed(t, wantText(s.wantStatus(t, "", addr, webCall{path: "/whoami", header: header}, http.StatusOK), "unknown_groups"))
		mustSucceed(t, wantText(s.wantStatus(t, "", addr, fetchOrders(header), http.StatusForbidden), cause))
		records := webCall{path: "/api/dashboard/records?topic=" + ordersTopic, header: header}
		mustSucceed(t, wantText(s.wantStatus(t, "", addr, records, http.StatusForbidden), cause))
		records.path = "/api/dashboard/records?topic=other" // which no ACL allows
		mustSucceed(t, wantText(s.wantStatus(t, "", addr, records, http.StatusForbidden), "raftsman acl create"))
	})
	s.audit.await(t, reader, "request", "Fetch", "detail", cause)

	// A gateway of an earlier release passes on only the fields that it knows.
	text := s.keyPair(t, pki.Identity{Role: auth.Gateway, Name: "old"})
	pair, err := tls.X509KeyPair(text, text)
	mustSucceed(t, err)
	asserted := func(mechanism string) *wire {
		cfg := s.tlsOf(t, "")
		cfg.Certificates = []tls.Certificate{pair}
		w := dialWire(t, s.Brokers()[0], cfg, nil)
		wantErrors(t, "handshake", w.ask(t, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "RAFTSMAN-ASSERT"}))
		caller := `{"principal":"User:` + reader + `","host":"127.0.0.1","entry":"kafka-gateway","mechanism":"` + mechanism + `"}`
		wantErrors(t, "assertion", w.ask(t, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(caller)}))
		return w
	}
	wantDenied(t, "a token whose groups were dropped", asserted(auth.OAuthBearer))
	asserted(auth.Certificate).wantRightsOfReader(t, "a certificate has no groups")
}
