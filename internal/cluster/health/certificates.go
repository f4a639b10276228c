package health

import (
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// expiringCertificates finds the nodes with a certificate or a CA that is due for renewal.
func expiringCertificates(in *Input) []Finding {
	var nodes []int32
	var first cluster.Renewal
	for _, id := range in.View.NodeIDList() {
		next := in.registration(id).Security.Renewal
		if next.Due.IsZero() || !in.Now.After(next.Due) {
			continue
		}
		if nodes = append(nodes, id); len(nodes) == 1 || next.Expires.Before(first.Expires) {
			first = next
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	what := fmt.Sprintf("a TLS certificate of %s expires at %s", named(nodes), first.Expires.Format(time.RFC3339))
	if first.File != "" {
		what += fmt.Sprintf(": %q in %s", first.Subject, first.File)
	}
	return []Finding{{
		Kind: "certificate-expiring", Severity: Degraded, Nodes: nodes, What: what,
		Do: "replace the certificate files; with the built-in CA, check that a node with its key is up: raftsman security status",
	}}
}

// invalidCertificates finds the nodes that cannot reload a file.
func invalidCertificates(in *Input) (found []Finding) {
	for _, id := range in.View.NodeIDList() {
		if problem := in.registration(id).Security.ReloadError; problem != "" {
			found = append(found, Finding{
				Kind: "certificate-file-invalid", Severity: Degraded, Nodes: []int32{id},
				What: fmt.Sprintf("node %d keeps the previous content of a TLS file: %s", id, problem),
				Do:   "correct the file before the node restarts",
			})
		}
	}
	return found
}

// caKeyAtRisk finds that failures have left the built-in CA's key on at most one running node.
func caKeyAtRisk(in *Input) []Finding {
	if in.View.Security == nil || len(in.View.Nodes) == 0 {
		return nil
	}
	var up, down []int32
	for _, id := range in.View.Security.Holders {
		// A registration does not expire while etcd is down, and the holders may be its members.
		if n := in.node(id); n != nil && n.Registered && n.Alive {
			up = append(up, id)
		} else {
			down = append(down, id)
		}
	}
	if len(down) == 0 || len(up) > 1 {
		return nil
	}
	f := Finding{
		Kind: "ca-key-at-risk", Severity: Degraded, Nodes: down, What: "no running node has the key of the built-in CA",
		Do: fmt.Sprintf("start %s, or restart another node with a copy of security/authority.json", named(down)),
	}
	if len(up) == 1 {
		f.What = fmt.Sprintf("of the running nodes, only node %d has the key of the built-in CA", up[0])
		f.Do = fmt.Sprintf("keep a copy of its security/authority.json, and start %s; for a node that does not come back: raftsman node decommission NODE", named(down))
	}
	return []Finding{f}
}
