package access

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestOnlyNodesAndGatewaysSpeakForClients(t *testing.T) {
	r := newRig(t, Options{})
	f := func(from Origin, trusted bool) {
		t.Helper()
		for _, mechanism := range []string{Assert, Relay} {
			if _, err := r.Begin(t.Context(), from, mechanism); !trusted {
				fails[*MechanismError](t, err, "")
			} else if err != nil {
				t.Error(err)
			}
		}
	}
	f(node, true)
	f(gateway, true)
	f(stranger, false)
	f(certified, false)
	f(Origin{Anonymous: true}, false)
	r.ban("Gateway:edge")
	f(gateway, false)
	f(node, true)
}

func TestAnAssertionHasTheClientsRights(t *testing.T) {
	r := newRig(t, Options{})
	c, err := r.logIn(node, Assert, `{"principal":"User:alice","host":"10.0.0.1","mechanism":"PLAIN","role":"node","-":"node"}`)
	if err != nil || c.Host != host || r.Super(c) || !r.Granted(c, auth.Read, auth.Topic("t")) || r.Granted(c, auth.Write, auth.Topic("t")) {
		t.Fatalf("got %+v, %v", c, err)
	}
	r.ban("carol")
	f := func(c auth.Caller, want string) {
		t.Helper()
		_, err := r.logIn(gateway, Assert, string(jsonOf(t, c)))
		fails[*LoginError](t, err, want)
	}
	f(auth.Caller{Principal: "Node:1"}, "no user")
	f(auth.Caller{Principal: "User:carol"}, "deny file")
	f(auth.Caller{Principal: "User:bob", Mechanism: auth.ScramSHA256}, "deleted")
	f(auth.Caller{Principal: "User:alice", Expires: time.Unix(1, 0)}, "expired")
}

func TestRelay(t *testing.T) {
	r := newRig(t, Options{})
	exchange, err := r.Begin(t.Context(), gateway, Relay)
	if err != nil {
		t.Fatal(err)
	}
	send := func(step Relayed) (v Verdict) {
		t.Helper()
		reply, own, err := exchange.Step(t.Context(), jsonOf(t, step))
		if err != nil || own != nil || json.Unmarshal(reply, &v) != nil {
			t.Fatalf("the gateway is %+v, and gets %s, %v", own, reply, err)
		}
		return v
	}
	logIn := func(password string) Verdict {
		t.Helper()
		session, first, err := scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism().Authenticate(t.Context(), "")
		send(Relayed{From: &stranger, Mechanism: auth.ScramSHA512})
		_, final, finalErr := session.Challenge(send(Relayed{Message: first}).Reply)
		if err = errors.Join(err, finalErr); err != nil {
			t.Fatal(err)
		}
		return send(Relayed{Message: final})
	}
	want := stranger.Caller("User:alice", auth.ScramSHA512)
	want.Incarnation, want.Since = r.policy.Users["alice"].Incarnation(), r.clock.UnixMilli()
	if v := logIn(password); v.Err() != nil || v.Caller == nil || !reflect.DeepEqual(*v.Caller, want) {
		t.Errorf("got %+v", v)
	}
	fails[*LoginError](t, new(logIn("wrong")).Err(), "invalid user name or password")
	if v := send(Relayed{From: &certified}); v.Caller == nil || v.Caller.Principal != "User:CN=carol,O=shop" {
		t.Errorf("got %+v", v)
	}
	// A gateway can't pass a node's identity on.
	fails[*LoginError](t, new(send(Relayed{From: &node})).Err(), "no credentials")
	fails[*MechanismError](t, new(send(Relayed{From: &node, Mechanism: Assert})).Err(), auth.Plain)

	r.policy = nil
	if v := send(Relayed{From: &certified}); !errors.Is(v.Err(), ErrUnavailable) || v.Caller != nil {
		t.Errorf("got %+v", v)
	}
	_, _, err = exchange.Step(t.Context(), jsonOf(t, Relayed{Message: []byte("out of turn")}))
	fails[*LoginError](t, err, "malformed")
}

// Nothing that a gateway sends confers a role, and a relay never logs its connection in.
func FuzzDelegation(f *testing.F) {
	f.Add(jsonOf(f, Relayed{From: &stranger, Mechanism: auth.ScramSHA256}), jsonOf(f, Relayed{Message: []byte("n,,n=alice,r=x")}))
	f.Add(jsonOf(f, Relayed{From: &certified}), jsonOf(f, auth.Caller{Principal: "User:alice", Host: host}))
	policy := new(auth.Policy)
	g, err := New(Options{Policy: func() *auth.Policy { return policy }, Now: time.Now, Logger: quiet})
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		relay := g.delegation(gateway, Relay)
		for _, message := range [][]byte{first, second} {
			if _, c, _ := relay.Step(t.Context(), message); c != nil {
				t.Fatalf("the relay is %+v", c)
			}
			if _, c, _ := g.delegation(gateway, Assert).Step(t.Context(), message); c != nil && g.Super(c) {
				t.Fatalf("%+v is a superuser", c)
			}
		}
	})
}
