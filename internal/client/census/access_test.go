package census

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestOpennessSaysWhatIsNotKnown(t *testing.T) {
	f := func(c Census, want Openness) {
		t.Helper()
		got := c.Openness()
		if why := strings.Join(got.Explain(), "; "); got != want || strings.Contains(why, "--acl-allow-unnamed") {
			t.Errorf("got %+v (%s), want %+v", got, why, want)
		}
	}
	hiding := []Resource{{Settings: []Setting{{Name: "allow.everyone.if.no.acl.found", Secret: true}}}}
	var wildcards []auth.ACL
	for _, kind := range []auth.ResourceType{auth.TopicType, auth.GroupType, auth.TransactionalIDType, auth.ClusterType} {
		wildcards = append(wildcards, auth.ACL{Type: kind, Pattern: auth.Literal, Name: auth.Wildcard})
	}
	f(Census{Brokers: hiding}, Openness{MaybeUnnamed: true})
	f(Census{Brokers: hiding, ACLs: wildcards[1:]}, Openness{MaybeUnnamed: true})
	f(Census{Brokers: hiding, ACLs: wildcards}, Openness{})

	denied := []Failure{{Part: brokerSettingsPart, Err: kerr.ClusterAuthorizationFailed}, {Part: aclsPart, Err: kerr.ClusterAuthorizationFailed}}
	f(Census{Unread: denied}, Openness{Unknown: true})
	f(Census{Unread: denied, Brokers: []Resource{{Name: "1"}}}, Openness{})
	f(Census{Unread: denied, standing: new(auth.Standing)}, Openness{})
	f(Census{Unread: []Failure{{Part: aclsPart, Err: context.DeadlineExceeded}}}, Openness{Unknown: true})
}
