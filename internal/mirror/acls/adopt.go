package acls

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// adoptable selects the local ACLs that become the mirror's before topics arrive. It returns nil for none.
//
// A seal proves that the source has succeeded this cluster, so all ACLs in the mirror's scope are replaced.
// A deleted topic that returns only suggests that. Then the mirror adopts just those that the source has too,
// which changes nothing until the source revokes them.
func (s scope) adoptable(v *cluster.View, listed []auth.ACL) func(auth.ACL) bool {
	sealed := slices.ContainsFunc(s.arriving, func(topic string) bool { return v.Topics.Get(topic).Mirror.State == cluster.TopicSealed })
	var returning []string
	for _, tomb := range v.Deleted {
		if s.arrives(tomb.Topic) {
			returning = append(returning, tomb.Topic)
		}
	}
	if !sealed && len(returning) == 0 {
		return nil
	}
	slices.Sort(returning)
	local := v.Policy().ACLs(auth.Filter{Permission: auth.AnyPermission, Operation: auth.AnyOperation, Type: auth.AnyType, Pattern: auth.AnyPattern})
	service, users, outsiders := s.serviceGrants(local), usersOf(local, returning), usersOf(local, s.foreign)
	return func(a auth.ACL) bool {
		_, equal := slices.BinarySearchFunc(listed, a, auth.ACL.Compare)
		switch {
		case !copiedType(a) || s.representable(a) != nil || service(a):
			return false
		case sealed:
			return s.concerns(a)
		case a.Type == auth.TopicType:
			return equal && touches(a, returning) && !touches(a, s.foreign)
		}
		return equal && users[a.Principal] && !outsiders[a.Principal]
	}
}

// serviceGrants selects the allows of administrators, who may alter the cluster, and the read-only ones of the
// other cluster's mirror. Only that cluster knows its login, so it is recognised by the rights that it must
// have: to describe the cluster, and the settings of all mirrored topics.
func (s scope) serviceGrants(local []auth.ACL) func(auth.ACL) bool {
	admins, mirrors, all := map[string]bool{}, map[string]bool{}, indexOf(local)
	for _, a := range local {
		switch _, single := userOf(a); {
		case a.Type != auth.ClusterType || a.Permission != auth.Allow || !single:
		case a.Operation == auth.Alter || a.Operation == auth.All:
			admins[a.Principal] = true
		case a.Operation == auth.Describe:
			a.Type, a.Operation = auth.TopicType, auth.DescribeConfigs
			if !slices.ContainsFunc(s.following, func(topic string) bool { return !all.includes(literal(a, topic)) }) {
				mirrors[a.Principal] = true
			}
		}
	}
	for _, a := range local {
		if a.Permission == auth.Allow && copiedType(a) && !readOnly(a) && s.concerns(a) { // an application
			delete(mirrors, a.Principal)
		}
	}
	return func(a auth.ACL) bool {
		return a.Permission == auth.Allow && (admins[a.Principal] || mirrors[a.Principal] && readOnly(a))
	}
}

func readOnly(a auth.ACL) bool {
	return a.Operation == auth.Describe || a.Operation == auth.DescribeConfigs || a.Operation == auth.Read && a.Type == auth.TopicType
}
