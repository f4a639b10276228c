package leftout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func (c Comparison) access(l *list) {
	here := cmp.Or(c.View.Policy(), new(auth.Policy))
	for _, why := range c.Census.Openness().Beyond(c.Openness).Explain() {
		l.addf(report.OmittedAccess, "rights without an ACL", "%s", why)
	}
	for _, user := range c.Census.Users {
		if _, exists := here.Users[user]; !exists {
			l.addf(report.OmittedUser, user, "this SCRAM user does not exist here, and passwords cannot be copied; run raftsman user create")
		}
	}
	c.acls(l, here)
	c.quotas(l, here)
}

func (c Comparison) acls(l *list, here *auth.Policy) {
	remedy := "add --acls, or create it here"
	if c.Mirror.ACLs {
		remedy = "create it here if you need it"
	}
	local := here.ACLs(auth.Filter{Permission: auth.AnyPermission, Operation: auth.AnyOperation, Type: auth.AnyType, Pattern: auth.AnyPattern})
	for _, a := range c.Census.ACLs {
		if _, exists := slices.BinarySearchFunc(local, a, auth.ACL.Compare); !exists && !c.Arriving[a] {
			l.addf(report.OmittedACL, a.Principal, "this cluster lacks the ACL (%s): %s", a, remedy)
		}
	}
}

func (c Comparison) quotas(l *list, here *auth.Policy) {
	there := c.Census.Quotas.Limits
	for _, entity := range slices.SortedFunc(maps.Keys(there), func(a, b auth.Entity) int { return cmp.Compare(a.Path(), b.Path()) }) {
		for _, name := range slices.Sorted(maps.Keys(there[entity])) {
			if here.Quotas[entity][name] != there[entity][name] {
				l.addf(report.OmittedQuota, entity.Path(), "quotas are not copied, and its %s differs here; use raftsman quota set", name)
			}
		}
	}
	for _, entity := range c.Census.Quotas.Foreign {
		l.addf(report.OmittedQuota, entity, "raftsman has no quotas of this type")
	}
}
