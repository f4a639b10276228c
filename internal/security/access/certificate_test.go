package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const kafkaSpelling, legacySpelling = "User:2.5.4.5=#130137,CN=App", "User:SERIALNUMBER=7,CN=App"

func twoSpellings(t *testing.T) Origin {
	subject, err := asn1.Marshal(pkix.Name{CommonName: "App", SerialNumber: "7"}.ToRDNSequence())
	if err != nil {
		t.Fatal(err)
	}
	return NewOrigin(EntryKafka, "10.0.0.1:1", tlsnet.Peer{Certificate: &x509.Certificate{RawSubject: subject, NotAfter: certified.NotAfter}}, false)
}

func TestBothSpellingsOfASubjectMatch(t *testing.T) {
	acl := func(permission auth.Permission, principal, topic string) auth.ACL {
		return auth.ACL{Permission: permission, Principal: principal, Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: topic, Pattern: auth.Literal}
	}
	for one, other := range map[string]string{kafkaSpelling: legacySpelling, legacySpelling: kafkaSpelling} {
		r := newRig(t, Options{})
		r.policy = auth.NewPolicy(nil, []auth.ACL{acl(auth.Allow, one, "*"), acl(auth.Deny, other, "payroll")},
			map[auth.Entity]auth.Limits{{User: auth.Named(strings.TrimPrefix(one, auth.UserPrefix))}: {auth.ProducerByteRate: 5}})
		direct, err := r.Implicit(t.Context(), twoSpellings(t))
		header := http.Header{}
		PassCaller(auth.WithCaller(t.Context(), direct), header)
		forwarded, _ := base64.StdEncoding.DecodeString(header.Get(HeaderCaller))
		if err != nil || !strings.Contains(string(forwarded), `"principal":"`+legacySpelling) {
			t.Fatalf("another node would get %s, %v", forwarded, err)
		}
		c, err := r.asserted(forwarded)
		if err != nil || c.Principal != kafkaSpelling {
			t.Fatalf("got %+v, %v", c, err)
		}
		for topic, want := range map[string]bool{"orders": true, "payroll": false} {
			if r.Granted(&c, auth.Read, auth.Resource{Type: auth.TopicType, Name: topic}) != want {
				t.Errorf("with an allow for %s, access to %s is not %v", one, topic, want)
			}
		}
		if rate, _, _ := r.policy.Quota(auth.ProducerByteRate, &c, ""); rate != 5 {
			t.Errorf("the quota of %s does not apply", one)
		}
		if r.opts.SuperUsers = []string{one}; !r.Super(&c) {
			t.Errorf("%s is no superuser", one)
		}
		r.ban(one)
		fails[*LoginError](t, r.Check(&c), "deny file")
	}
}

func TestMappedPrincipals(t *testing.T) {
	f := func(text, principal, alias, refusal string) {
		t.Helper()
		rules, err := pki.ParseMappingRules(text)
		if err != nil {
			t.Fatal(err)
		}
		c, err := newRig(t, Options{MappingRules: rules}).Implicit(t.Context(), twoSpellings(t))
		if refusal != "" {
			fails[*LoginError](t, err, refusal)
		} else if err != nil || c.Principal != principal || c.Alias != alias {
			t.Errorf("got %+v, %v", c, err)
		}
	}
	f("RULE:2.5.4.5=.*,CN=(.*)/$1/L", "User:app", "", "")
	f("RULE:OU=(.*)/$1/,DEFAULT", kafkaSpelling, legacySpelling, "")
	f("RULE:OU=(.*)/$1/", "", "", "no rule")
	f("RULE:.+/*/", "", "", "reserved")
}

func TestDenyLinesUnderMappingRules(t *testing.T) {
	rules, err := pki.ParseMappingRules("RULE:.*,CN=(.*)/$1/L")
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, Options{MappingRules: rules})
	r.ban("User:CN=Other")
	connected, err := r.Implicit(t.Context(), twoSpellings(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{kafkaSpelling, legacySpelling, "User:app"} {
		r.ban(line)
		_, err := r.Implicit(t.Context(), twoSpellings(t))
		fails[*LoginError](t, err, "deny file")
	}
	fails[*LoginError](t, r.Check(&connected), "deny file")
}

func TestABadCertificateNeedsAnotherLogin(t *testing.T) {
	r := newRig(t, Options{})
	from := NewOrigin(EntryKafka, "10.0.0.1:1", tlsnet.Peer{Encrypted: true, BadCertificate: errors.New("it has expired")}, true)
	_, err := r.Implicit(t.Context(), from)
	fails[*LoginError](t, err, "it has expired")
	if _, err := r.logIn(from, auth.Plain, plain("alice", password)); err != nil || from.Known() {
		t.Errorf("a password login from %+v: %v", from, err)
	}
}
