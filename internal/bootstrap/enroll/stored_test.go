package enroll

import (
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/roundtrip"
)

func TestEveryFieldIsStored(t *testing.T) {
	roundtrip.JSON[pki.Authority](t)
	roundtrip.Check(t, func(r *Restore) (Restore, error) { // its State is also in backups
		roundtrip.Each(r, func(a *auth.ACL) {
			a.Permission, a.Operation, a.Type, a.Pattern = auth.Deny, auth.Write, auth.UserType, auth.Literal
		})
		return roundtrip.ThroughJSON(r)
	})
}
