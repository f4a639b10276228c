package acls

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// unprotected returns an error for each arriving topic that would lack one of the source's denials.
// local are the ACLs in force after the plan's steps.
func (p *plan) unprotected(local []auth.ACL) (found []report.Finding) {
	for _, topic := range p.arriving {
		for _, deny := range p.lost {
			if why := p.lacks(topic, deny, local); why != "" {
				found = append(found, report.Finding{
					Severity: report.Error, Code: "topic-unprotected", Subject: topic,
					Message: fmt.Sprintf("the topic is not copied without the source's ACL (%s), which %s", deny, why),
				})
				break
			}
		}
	}
	return found
}

// lacks returns the cause and the remedy if a topic needs a denial that is not copied, and otherwise "".
func (p *plan) lacks(topic string, deny auth.ACL, local []auth.ACL) string {
	applies := func(a auth.ACL) bool { return a.Type == auth.TopicType && covers(a, topic) }
	restricted := func(a auth.ACL) bool {
		return applies(a) && a.Permission == auth.Allow && p.want[a] && overlap(a, deny)
	}
	equivalent := func(a auth.ACL) bool {
		return applies(a) && a.Permission == auth.Deny && a.Principal == deny.Principal && a.Host == deny.Host && a.Operation == deny.Operation
	}
	switch {
	case !applies(deny):
	case representable(deny) != nil:
		if i := slices.IndexFunc(local, restricted); i >= 0 {
			return fmt.Sprintf("is not supported here: replace it at the source, or replace the copied ACL (%s) here", local[i])
		}
	case !slices.ContainsFunc(local, equivalent):
		return "also applies to promoted topics and so no longer follows: create it here, at least for this topic"
	}
	return ""
}
