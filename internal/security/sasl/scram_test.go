package sasl_test

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/sasl"
)

const (
	password = "pässword"
	escaped  = "a=b,c" // a user name that SCRAM escapes
)

func users(t testing.TB) *auth.Policy {
	t.Helper()
	u, err := auth.NewUser(password)
	if err != nil {
		t.Fatal(err)
	}
	return auth.NewPolicy(map[string]auth.User{"alice": u, escaped: u}, nil, nil)
}

// logIn runs franz-go's client, which also checks the server's proof.
func logIn(t *testing.T, p *auth.Policy, mechanism string, as scram.Auth) error {
	t.Helper()
	client := as.AsSha256Mechanism()
	if mechanism == auth.ScramSHA512 {
		client = as.AsSha512Mechanism()
	}
	session, message, err := client.Authenticate(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	server, reply, err := sasl.First(mechanism, message, p.Verifier)
	if err != nil {
		return err
	}
	if _, message, err = session.Challenge(reply); err != nil {
		t.Fatal(err)
	}
	if reply, err = server.Final(message); err != nil {
		return err
	}
	if done, _, err := session.Challenge(reply); !done || err != nil || server.User != as.User {
		t.Fatalf("logged in as %q: done %v, %v", server.User, done, err)
	}
	return nil
}

func TestScramWithFranzGo(t *testing.T) {
	p := users(t)
	f := func(as scram.Auth, want error) {
		t.Helper()
		for _, mechanism := range []string{auth.ScramSHA256, auth.ScramSHA512} {
			if err := logIn(t, p, mechanism, as); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", mechanism, err, want)
			}
		}
	}
	f(scram.Auth{User: "alice", Pass: password}, nil)
	f(scram.Auth{User: escaped, Pass: password}, nil)
	f(scram.Auth{User: "alice", Pass: password, Zid: "alice"}, nil)
	f(scram.Auth{User: "alice", Pass: password, Zid: "admin"}, sasl.ErrAuthorization)
	f(scram.Auth{User: "alice", Pass: "wrong"}, sasl.ErrCredentials)
	f(scram.Auth{User: "nobody", Pass: password}, sasl.ErrCredentials)
}

// begin starts alice's exchange. prove appends a correct proof to any final message.
func begin(t *testing.T, p *auth.Policy) (server *sasl.Scram, nonce string, prove func(string) []byte) {
	t.Helper()
	const bare = "n=alice,r=client"
	server, reply, err := sasl.First(auth.ScramSHA256, []byte("n,,"+bare), p.Verifier)
	if err != nil {
		t.Fatal(err)
	}
	h, v := auth.HashOf(auth.ScramSHA256), p.Users["alice"].SCRAM[auth.ScramSHA256]
	salted, err := h.Salted(password, v.Salt, v.Iterations)
	if err != nil {
		t.Fatal(err)
	}
	nonce, _, _ = strings.Cut(strings.TrimPrefix(string(reply), "r="), ",")
	return server, nonce, func(final string) []byte {
		proof := h.HMAC(salted, "Client Key")
		subtle.XORBytes(proof, proof, h.HMAC(h.Sum(proof), bare+","+string(reply)+","+final))
		return []byte(final + ",p=" + base64.StdEncoding.EncodeToString(proof))
	}
}

func TestScramNonce(t *testing.T) {
	p := users(t)
	f := func(final string, valid bool) {
		t.Helper()
		server, nonce, prove := begin(t, p)
		if _, err := server.Final(prove(strings.ReplaceAll(final, "NONCE", nonce))); (err == nil) != valid {
			t.Errorf("%s: %v", final, err)
		}
	}
	f("c=biws,r=NONCE", true)
	f("c=biws,r=NONCE,x=extension", true)
	f("c=biws,r=clientNONCE", true) // librdkafka before 2.6.1
	f("c=biws,r=clientclientNONCE", false)
	f("c=biws,r=otherNONCE", false)
	f("c=biws,r=NONCEx", false)
	f("c=biws,r=client", false)
	f("c=biws", false)
	f("c="+base64.StdEncoding.EncodeToString([]byte("n,a=admin,"))+",r=NONCE", false)
}

func TestScramProofIsValidForOneExchange(t *testing.T) {
	p := users(t)
	_, nonce, prove := begin(t, p)
	second, fresh, _ := begin(t, p)
	for _, nonce := range []string{nonce, fresh} {
		if _, err := second.Final(prove("c=biws,r=" + nonce)); err == nil {
			t.Error("the proof of another exchange is accepted")
		}
	}
}

func TestMalformedScram(t *testing.T) {
	for _, message := range []string{
		"", "n,,", "n,,n=alice", "n,,n=,r=x", "n,,n=alice,r=", "n,,r=x,n=alice", "n,,n=a=b,r=x", "n,alice,n=alice,r=x",
		"p=tls-unique,,n=alice,r=x", "n,,m=required,n=alice,r=x",
	} {
		if _, _, err := sasl.First(auth.ScramSHA256, []byte(message), new(auth.Policy).Verifier); !errors.Is(err, sasl.ErrMalformed) {
			t.Errorf("%q: %v", message, err)
		}
	}
}

// Nobody logs in without the password. NONCE stands for the one that the server sent.
func FuzzScram(f *testing.F) {
	p := users(f)
	zeros := base64.StdEncoding.EncodeToString(make([]byte, 32))
	f.Add("n,,n=alice,r=client", "c=biws,r=NONCE,p="+zeros)
	f.Add("y,a=a=3Db=2Cc,n=a=3Db=2Cc,r=client,tokenauth=true", "c=biws,r=clientNONCE,p=")
	f.Add("n,,n=nobody,r=client", "c=biws,r=NONCE,p="+zeros)
	f.Fuzz(func(t *testing.T, first, final string) {
		server, reply, err := sasl.First(auth.ScramSHA256, []byte(first), p.Verifier)
		if err != nil {
			return
		}
		fields := strings.Split(string(reply), ",")
		if len(fields) != 3 || server.User == "" {
			t.Fatalf("user %q gets %q", server.User, reply)
		}
		if _, err := server.Final([]byte(strings.Replace(final, "NONCE", fields[0][len("r="):], 1))); err == nil {
			t.Fatal("logged in")
		}
	})
}
