package mirror

import (
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestOnlyGrantsOfApplicationsEndALockout(t *testing.T) {
	f := func(permission auth.Permission, principal string, op auth.Operation, want bool) {
		t.Helper()
		acl := auth.ACL{Permission: permission, Principal: principal, Host: auth.Wildcard, Operation: op, Type: auth.TopicType, Pattern: auth.Literal, Name: auth.Wildcard}
		granted := applicationGrants(auth.NewPolicy(nil, []auth.ACL{acl}, nil), "User:mirror")
		if got := granted.Names(auth.Topic("orders")); got != want {
			t.Errorf("%s: got %v", acl, got)
		}
	}
	f(auth.Allow, "User:app", auth.Read, true)
	f(auth.Allow, "User:app", auth.Write, true)
	f(auth.Allow, "User:*", auth.All, true)
	f(auth.Allow, "User:monitoring", auth.Describe, false)
	f(auth.Deny, "User:app", auth.All, false)
	f(auth.Allow, "User:mirror", auth.Read, false)
}
