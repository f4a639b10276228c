package acls

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/auth"
)

func TestArrivingTopicHasItsDenialsOrWaits(t *testing.T) {
	acl := func(permission auth.Permission, principal, prefix string) auth.ACL {
		return auth.ACL{Permission: permission, Principal: principal, Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: prefix, Pattern: auth.Prefixed}
	}
	allow, deny := func(prefix string) auth.ACL { return acl(auth.Allow, "User:u", prefix) }, func(prefix string) auth.ACL { return acl(auth.Deny, "User:u", prefix) }
	const copied, waits, neither = "copied", "waits", ""
	f := func(granted, added auth.ACL, want string, own ...auth.ACL) {
		t.Helper()
		for _, ended := range []bool{false, true} {
			s := scope{promoted: []string{"a-old"}, arriving: []string{"a-new", "b"}, ended: ended}
			p, got := newPlan(s, []auth.ACL{granted, added}, map[auth.ACL]bool{granted: true}), neither
			if p.want[added] {
				got = copied
			}
			for _, found := range p.unprotected(slices.AppendSeq(own, maps.Keys(p.want))) {
				if got += waits; found.Subject != "a-new" {
					t.Errorf("%s waits", found.Subject)
				}
			}
			if got != want {
				t.Errorf("ended %v: got %q, want %q", ended, got, want)
			}
		}
	}
	f(allow("a"), deny("a-new"), copied)
	f(allow("a"), allow("a-new"), copied)
	f(allow("a"), deny("a-old"), neither)
	f(allow("a"), deny("a-"), waits)
	f(allow("a"), deny("a-"), neither, deny("a-new"))
	f(allow("a"), deny("a-"), waits, deny("a-old"), acl(auth.Deny, "User:v", "a-new"))
	f(allow("a"), acl(auth.Deny, "Group:g", "a-new"), waits)
	f(allow("a-n"), acl(auth.Deny, "Group:g", "a-new"), neither) // the allow is withdrawn
}

func TestFrozenACLsOpenNoTopicSilently(t *testing.T) {
	acl := func(permission auth.Permission, op auth.Operation, prefix string) auth.ACL {
		return auth.ACL{Permission: permission, Principal: "User:u", Host: "*", Operation: op, Type: auth.TopicType, Name: prefix, Pattern: auth.Prefixed}
	}
	broad := acl(auth.Allow, auth.Read, "a-")
	f := func(want string, listed ...auth.ACL) {
		t.Helper()
		s := scope{promoted: []string{"a-old"}, mirrored: []string{"a-live", "b"}, arriving: []string{"a-new", "c"}}
		p := newPlan(s, listed, map[auth.ACL]bool{broad: true})
		local := slices.Collect(maps.Keys(p.want))
		var got []string
		for _, found := range append(p.unprotected(local), p.exposed(local)...) {
			got = append(got, found.Code, found.Subject)
		}
		if strings.Join(got, " ") != want || !p.want[broad] {
			t.Errorf("got %q with the ACLs %v, want %q", got, local, want)
		}
	}
	const waits, named = "topic-unprotected a-new", "topic-exposed a-live"
	const both = waits + " " + named
	f("", broad)
	f(both) // the allow is revoked
	f(both, acl(auth.Allow, auth.Write, "a-"))
	f("", acl(auth.Allow, auth.All, "a"))
	f(named, acl(auth.Allow, auth.Read, "a-new"))
	f(waits, acl(auth.Deny, auth.All, "a-live"))
	f(both, broad, acl(auth.Deny, auth.All, "a-"))
	f(both, broad, acl(auth.Deny, auth.All, "a-"), acl(auth.Deny, auth.Read, "a-live"))
	f(waits, broad, acl(auth.Deny, auth.Read, "a-"), acl(auth.Deny, auth.All, "a-live"))
}
