package acls

import "github.com/raftsman/raftsman/internal/mirror/report"

// IsLoss reports whether a finding of a running mirror means that a failover now would lose, or may lose, a
// grant or a restriction. Its message names a remedy that ends it. A mirror without ACLs has no such finding.
//
// The subject, if any, of topic-unprotected and topic-exposed is a topic. The others concern the whole mirror.
func IsLoss(f report.Finding) bool {
	switch f.Code {
	case "acls-unreadable", "acls-not-copied", "acl-unsupported", "acl-withheld", "topic-unprotected", "topic-exposed":
		return f.Severity != report.Note
	}
	return false
}
