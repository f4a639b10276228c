package health

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// security finds trouble with certificates, and changes of security that were begun and not finished.
func security(in *Input) (found []Finding) {
	found = slices.Concat(expiringCertificates(in), invalidCertificates(in), caKeyAtRisk(in))
	var open, secured []int32
	for _, id := range in.View.NodeIDList() {
		s := in.registration(id).Security
		if s.Expires.IsZero() || s.Plaintext || s.ReportOnly {
			open = append(open, id)
		}
		if !s.Expires.IsZero() {
			secured = append(secured, id)
		}
	}
	if len(secured) > 0 && len(open) > 0 {
		found = append(found, Finding{
			Kind: "security-partial", Severity: Info, Nodes: open,
			What: fmt.Sprintf("security is not enforced on %s", named(open)),
			Do:   "secure every node, and then remove --allow-plaintext and --acl-report-only: raftsman security status",
		})
	}
	if _, ignoring := in.View.GroupReaders(); len(ignoring) > 0 && in.DeniesGroups {
		severity := Degraded
		if in.View.Level.Level < featurelevel.TokenGroups { // the remedy is not available yet
			severity = Info
		}
		found = append(found, Finding{
			Kind: "group-denies-ignored", Severity: severity, Nodes: ignoring,
			What: fmt.Sprintf("ACLs that deny a group have no effect on %s", named(ignoring)),
			Do:   "give every node --oauth-groups-claim, or delete those ACLs: raftsman acl list",
		})
	}
	if s := in.View.Security; s != nil && s.Rotating {
		found = append(found, Finding{
			Kind: "ca-rotating", Severity: Info, What: "the previous CA is still trusted",
			Do: "when all clients and gateways have the new one: raftsman security retire-ca",
		})
	}
	return found
}
