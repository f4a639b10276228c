package health

import (
	"fmt"
	"time"
)

// expiresSoon is early enough to renew a certificate by hand. The built-in CA renews half a year before.
const expiresSoon = 14 * 24 * time.Hour

// security finds certificates that expire, and changes of security that were begun and not finished.
func security(in *Input) (found []Finding) {
	var expiring, open, secured []int32
	var first time.Time
	for _, id := range in.View.NodeIDList() {
		s := in.View.Nodes[id].Security
		if s.Expires.IsZero() || s.Plaintext || s.ReportOnly {
			open = append(open, id)
		}
		if s.Expires.IsZero() {
			continue
		}
		if secured = append(secured, id); s.Expires.Sub(in.Now) < expiresSoon {
			if expiring = append(expiring, id); first.IsZero() || s.Expires.Before(first) {
				first = s.Expires
			}
		}
	}
	if len(expiring) > 0 {
		found = append(found, Finding{
			Kind: "certificate-expiring", Severity: Degraded, Nodes: expiring,
			What: fmt.Sprintf("a TLS certificate of %s expires at %s", named(expiring), first.Format(time.RFC3339)),
			Do:   "replace the certificate files; with the built-in CA, check that a node with its key is up: raftsman security status",
		})
	}
	if len(secured) > 0 && len(open) > 0 {
		found = append(found, Finding{
			Kind: "security-partial", Severity: Info, Nodes: open,
			What: fmt.Sprintf("security is not enforced on %s", named(open)),
			Do:   "secure every node, and then remove --allow-plaintext and --acl-report-only: raftsman security status",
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
