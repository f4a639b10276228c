package acls

import (
	"maps"
	"slices"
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
