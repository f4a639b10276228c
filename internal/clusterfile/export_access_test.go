package clusterfile

import (
	"maps"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestExportOfAKafkaKeepsEveryDeny(t *testing.T) {
	deny := auth.ACL{
		Permission: auth.Deny, Principal: "User:carol", Host: auth.Wildcard, Operation: auth.Read,
		Type: auth.GroupType, Pattern: auth.Literal, Name: "billing-*",
	}
	allow := deny
	allow.Permission = auth.Allow
	s := newState()
	s.brokerRetention = settings{} // as for a Kafka
	s.acls[deny] = 0
	s.acls[allow] = 0
	s.dropRefusedAccess()
	expect.That(slices.Collect(maps.Keys(s.acls))).Is(t, []auth.ACL{deny})
}
