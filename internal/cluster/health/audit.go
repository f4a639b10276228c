package health

import "fmt"

// auditLogs finds nodes that cannot write their audit logs.
func auditLogs(in *Input) (found []Finding) {
	for _, id := range in.View.NodeIDList() {
		if cause := in.registration(id).Security.AuditError; cause != "" {
			found = append(found, Finding{
				Kind: "audit-log-unwritable", Severity: Degraded, Nodes: []int32{id},
				What: fmt.Sprintf("node %d cannot write its audit log: %s", id, cause),
				Do:   "check --audit-log, its permissions and its disk; the node retries each second",
			})
		}
	}
	return found
}
