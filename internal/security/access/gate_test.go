package access

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestRights(t *testing.T) {
	r := newRig(t, Options{})
	asNode, _ := r.Implicit(t.Context(), node)
	asGateway, _ := r.Implicit(t.Context(), gateway)
	f := func(c *auth.Caller, op auth.Operation, resource auth.Resource, want bool) {
		t.Helper()
		if err := r.Authorize(c, "Test", op, resource); (err == nil) != want || r.Permits(c, op, resource) != want {
			t.Errorf("%s may %s %s: %v", c.Principal, op, resource, err)
		}
	}
	alice := r.user("alice")
	f(alice, auth.Read, auth.Topic("t"), true)
	f(alice, auth.Write, auth.Topic("t"), false)
	f(r.user("admin"), auth.Alter, auth.Cluster(), true)
	f(&asNode, auth.Write, auth.Topic("t"), true)
	f(&asGateway, auth.Describe, auth.Topic("t"), true)
	f(&asGateway, auth.Read, auth.Topic("t"), false)
	f(&asGateway, auth.DescribeConfigs, auth.Topic("t"), false)
	r.policy = nil
	f(alice, auth.Read, auth.Topic("t"), false)
	r.Gate = nil
	f(alice, auth.Alter, auth.Cluster(), true)
}

func TestAllowUnnamed(t *testing.T) {
	r := newRig(t, Options{AllowUnnamed: true})
	alice, admin := r.user("alice"), r.user("admin")
	acl := func(name string, pattern auth.Pattern) auth.ACL {
		return auth.ACL{Permission: auth.Allow, Principal: "User:bob", Host: auth.Wildcard, Operation: auth.Read, Type: auth.TopicType, Name: name, Pattern: pattern}
	}
	f := func(acls []auth.ACL, topic string, want, wantSome bool) {
		t.Helper()
		r.policy = auth.NewPolicy(r.policy.Users, acls, nil)
		if got, some := r.Granted(alice, auth.Write, auth.Topic(topic)), r.GrantedSome(alice, auth.Write, auth.TopicType); got != want || some != wantSome {
			t.Errorf("%v: on %s %v, on some topic %v", acls, topic, got, some)
		}
		if !r.Granted(admin, auth.Write, auth.Topic(topic)) || r.Super(alice) {
			t.Error("the superusers have changed")
		}
	}
	some := []auth.ACL{acl("orders", auth.Literal), acl("pay", auth.Prefixed)}
	f(some, "other", true, true)
	f(some, "orders", false, true)
	f(some, "payments", false, true)
	f([]auth.ACL{acl(auth.Wildcard, auth.Literal)}, "other", false, false)
	f([]auth.ACL{auth.Unreadable()}, "other", false, false)
}

func TestPermitsAll(t *testing.T) {
	acl := func(p auth.Permission, user, name string, pattern auth.Pattern) auth.ACL {
		return auth.ACL{Permission: p, Principal: "User:" + user, Host: auth.Wildcard, Operation: auth.Describe, Type: auth.TopicType, Name: name, Pattern: pattern}
	}
	f := func(unnamed, want bool, acls ...auth.ACL) {
		t.Helper()
		r := newRig(t, Options{AllowUnnamed: unnamed})
		alice := r.user("alice")
		if r.policy = auth.NewPolicy(r.policy.Users, acls, nil); r.PermitsAll(alice, auth.Describe, auth.TopicType) != want {
			t.Errorf("%v: want %t", acls, want)
		}
	}
	all := acl(auth.Allow, "alice", auth.Wildcard, auth.Literal)
	f(false, false)
	f(false, true, all)
	f(false, true, all, acl(auth.Deny, "bob", "pay", auth.Prefixed))
	f(false, false, all, acl(auth.Deny, "alice", "pay", auth.Prefixed))
	f(false, false, all, acl(auth.Deny, "*", "pay", auth.Literal))
	f(false, false, acl(auth.Allow, "alice", auth.Wildcard, auth.Prefixed))
	f(true, true)
	f(true, false, acl(auth.Allow, "bob", "pay", auth.Prefixed), acl(auth.Allow, "alice", "pay", auth.Literal))
}

func TestReportOnly(t *testing.T) {
	r := newRig(t, Options{ReportOnly: true})
	alice := r.user("alice")
	if err := r.Authorize(alice, "Produce", auth.Write, auth.Topic("t")); err != nil || !r.Permits(alice, auth.Describe, auth.Topic("u")) {
		t.Errorf("denied: %v", err)
	}
	const want = `"event":"denial","result":"would-deny","principal":"User:alice","host":"10.0.0.1","entry":"kafka","mechanism":"PLAIN","request":"Produce","operation":"write","resource":"topic:t"`
	if got := r.recorded(); !strings.Contains(got, want) {
		t.Errorf("recorded %s", got)
	}
	fails[*DeniedError](t, r.Enforce(alice, "CreateAcls", auth.Alter, auth.Cluster()), "alter on the cluster")
	_, err := r.logIn(stranger, auth.Plain, plain("alice", "wrong"))
	fails[*LoginError](t, err, "invalid user name or password")

	r.SetReportOnly(false)
	fails[*DeniedError](t, r.Authorize(alice, "Produce", auth.Write, auth.Topic("t")), `write on topic "t"`)
}

func TestALoginEnds(t *testing.T) {
	f := func(end func(*rig), want string) {
		t.Helper()
		r := newRig(t, Options{MaxSession: time.Hour, ReportOnly: true})
		admin := r.user("admin")
		if err := r.Check(admin); err != nil {
			t.Error(err)
		}
		end(r)
		fails[*LoginError](t, r.Check(admin), want)
	}
	f(func(r *rig) { r.clock = r.clock.Add(time.Hour) }, "expired")
	f(func(r *rig) { r.setUsers("alice") }, "deleted")
	f(func(r *rig) { r.ban("admin") }, "deny file")
}

func TestParseDenyFile(t *testing.T) {
	f := func(text string, want ...string) {
		t.Helper()
		if got := parseDenyFile([]byte(text)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("")
	f("\xef\xbb\xbfUser:bob\r\n# a comment\r\n\r\n  alice  \r\n", "User:alice", "User:bob")
	f("alice # left\nbob\t# left\nc#d", "User:alice", "User:bob", "User:c#d")
	f("Node:3\ngateway:edge\nuser: alice", "Gateway:edge", "Node:3", "User:alice")
	f("User:CN=carol,O=The Shop", "User:CN=carol,O=The Shop")
	f("system:serviceaccount:shop:orders", "User:system:serviceaccount:shop:orders")
	f("node", "User:node")
}

func TestDenyFileIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		go r.Run(t.Context())
		after := func(err error, want bool) {
			t.Helper()
			time.Sleep(denyFilePoll)
			if synctest.Wait(); err != nil || r.Bans("User:alice") != want {
				t.Errorf("banned: %v, %v", !want, err)
			}
		}
		name := r.opts.DenyFile
		after(os.WriteFile(name, []byte("alice"), 0o600), true)
		after(os.WriteFile(name, []byte("a\x00l\x00i\x00c\x00e\x00"), 0o600), true) // UTF-16 without a mark lifts no ban
		after(os.WriteFile(name, []byte("# Jos\xe9 has left"), 0o600), false)
		after(os.WriteFile(name, []byte("Jos\xe9\nalice"), 0o600), true)
		if err := r.readDenyFile(); err == nil || !strings.Contains(err.Error(), "line 1: column 4 has the byte 0xE9") {
			t.Errorf("a name in Latin-1: %v", err)
		}
		after(errors.Join(os.Remove(name), os.Mkdir(name, 0o700)), true) // unreadable
		after(os.Remove(name), false)
	})
}

// A line with a user's name is never ignored, whatever comes before it.
func FuzzDenyFile(f *testing.F) {
	f.Add("\xef\xbb\xbfNode:1 # left\r\n\t#\r")
	f.Fuzz(func(t *testing.T, before string) {
		if _, found := slices.BinarySearch(parseDenyFile([]byte(before+"\nalice")), "User:alice"); !found {
			t.Fatal("alice is not banned")
		}
	})
}
