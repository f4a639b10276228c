package acls

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// unprotected returns an error for each arriving topic that would be more open here than at the source.
// local are the ACLs in force after the plan's steps.
func (p *plan) unprotected(local []auth.ACL) (found []report.Finding) {
	for _, topic := range p.arriving {
		if why := p.exposure(topic, local); why != "" {
			found = append(found, report.Finding{Severity: report.Error, Code: "topic-unprotected", Subject: topic, Message: "the topic is not copied " + why})
		}
	}
	return found
}

// exposed is like unprotected for the topics that have arrived. They are still copied, so it only warns.
func (p *plan) exposed(local []auth.ACL) (found []report.Finding) {
	const code = "topic-exposed"
	for _, topic := range p.mirrored {
		if why := p.exposure(topic, local); why != "" {
			if len(found) == maxFindings {
				return append(found, warning(code, "", "more findings of this kind are not shown"))
			}
			found = append(found, warning(code, topic, "the topic is still copied %s", why))
		}
	}
	return found
}

// exposure returns the cause and the remedy if a topic misses one of the source's restrictions, and otherwise "".
func (p *plan) exposure(topic string, local []auth.ACL) string {
	for _, deny := range p.lost {
		if why := p.lacks(topic, deny, local); why != "" {
			return fmt.Sprintf("without the source's ACL (%s), which %s", deny, why)
		}
	}
	for _, allow := range p.revoked {
		if applies(allow, topic) && !decides(p.allows, auth.Allow, allow, topic) && !decides(local, auth.Deny, allow, topic) {
			return fmt.Sprintf("under the ACL (%s), which the source has revoked but which stays for promoted topics: create narrower ACLs for those here, and then delete it", allow)
		}
	}
	return ""
}

// lacks returns the cause and the remedy if a topic needs a denial that is not copied, and otherwise "".
func (p *plan) lacks(topic string, deny auth.ACL, local []auth.ACL) string {
	restricted := func(a auth.ACL) bool {
		return applies(a, topic) && a.Permission == auth.Allow && p.want[a] && overlap(a, deny)
	}
	switch {
	case !applies(deny, topic):
	case representable(deny) != nil:
		if i := slices.IndexFunc(local, restricted); i >= 0 {
			return fmt.Sprintf("is not supported here: replace it at the source, or replace the copied ACL (%s) here", local[i])
		}
	case !decides(local, auth.Deny, deny, topic):
		return "also applies to promoted topics and so no longer follows: create it here, at least for this topic"
	}
	return ""
}

func applies(a auth.ACL, topic string) bool { return a.Type == auth.TopicType && covers(a, topic) }

// decides reports whether one of the ACLs has the permission on a topic for the principal, host and operation of like.
func decides(acls []auth.ACL, permission auth.Permission, like auth.ACL, topic string) bool {
	return slices.ContainsFunc(acls, func(a auth.ACL) bool {
		return a.Permission == permission && a.Principal == like.Principal && a.Host == like.Host &&
			(a.Operation == like.Operation || a.Operation == auth.All) && applies(a, topic)
	})
}
