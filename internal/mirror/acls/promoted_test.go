package acls

import (
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
)

func TestWarningsOutlastPartialPromotion(t *testing.T) {
	s := scope{mirror: cluster.Mirror{Topics: []string{"a*"}}, promoted: []string{"a1"}, mirrored: []string{"a2"}, foreign: []string{"a-local"}}
	acl := func(permission auth.Permission, principal, prefix string) auth.ACL {
		return auth.ACL{Permission: permission, Principal: principal, Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: prefix, Pattern: auth.Prefixed}
	}
	f := func(listed []auth.ACL, want ...string) {
		t.Helper()
		p := newPlan(s, listed, nil)
		var codes []string
		for _, found := range p.findings {
			codes = append(codes, found.Code)
		}
		if len(p.want) > 0 || !slices.Equal(codes, want) {
			t.Errorf("copies %v with the findings %v, want nothing with %v", p.want, codes, want)
		}
	}
	f([]auth.ACL{acl(auth.Allow, "User:u", "a")}, "acl-withheld", "acls-promoted")
	f([]auth.ACL{acl(auth.Allow, "User:u", "a1"), acl(auth.Deny, "Group:g", "a1")}, "acl-unsupported", "acl-withheld", "acls-promoted")
	f([]auth.ACL{acl(auth.Allow, "User:u", "a1")}, "acls-promoted")
}
