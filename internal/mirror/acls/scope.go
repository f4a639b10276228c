package acls

import (
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
)

// scope has the local topics by their relation to a mirror, each list in order.
//
// From the start of a topic's promotion, its ACLs no longer follow. Operators then revoke write
// permission at the source, which must not lock the producers out here. A topic that arrives
// later still gets its own ACLs first.
type scope struct {
	mirror                      cluster.Mirror
	mirrored, promoted, foreign []string
	arriving                    []string // about to be created
	ended                       bool     // all topics are promoted, or being promoted
}

func scopeOf(v *cluster.View, name string, m cluster.Mirror) scope {
	s := scope{mirror: m}
	for topic, t := range v.Topics.All() {
		switch {
		case strings.HasPrefix(topic, "__"):
		case t.Mirror.Name != name || t.Mirror.State == "":
			s.foreign = append(s.foreign, topic)
		case t.Mirror.State != cluster.TopicMirrored, m.Promote.Selects(topic):
			s.promoted = append(s.promoted, topic)
		default:
			s.mirrored = append(s.mirrored, topic)
		}
	}
	slices.Sort(s.mirrored)
	slices.Sort(s.promoted)
	slices.Sort(s.foreign)
	s.ended = m.Promoted || len(s.promoted) > 0 && len(s.mirrored) == 0
	return s
}

// frozen reports whether an ACL must be neither added nor removed.
func (s scope) frozen(a auth.ACL) bool {
	return s.ended && firstCovered(a, s.arriving) == "" || firstCovered(a, s.promoted) != ""
}

// concerns reports whether an ACL can apply to something that the mirror copies, now or later.
func (s scope) concerns(a auth.ACL) bool {
	name, prefixed := namesOf(a)
	switch {
	case a.Type != auth.TopicType || firstCovered(a, s.mirrored) != "" || firstCovered(a, s.arriving) != "":
		return true
	case !prefixed:
		return s.mirror.Matches(name) && firstCovered(a, s.foreign) == ""
	case strings.HasPrefix(name, "__"):
		return false
	}
	return len(s.mirror.Topics) == 0 || slices.ContainsFunc(s.mirror.Topics, func(pattern string) bool {
		special := strings.IndexAny(pattern, `*?[\`)
		return strings.HasPrefix(pattern, name) || special >= 0 && strings.HasPrefix(name, pattern[:special])
	})
}

// namesOf returns the name or the prefix that an ACL applies to. An unknown pattern may mean any name.
func namesOf(a auth.ACL) (name string, prefixed bool) {
	if a.Pattern == auth.Prefixed || a.Pattern == auth.Literal && a.Name != auth.Wildcard {
		return a.Name, a.Pattern == auth.Prefixed
	}
	return "", true
}

func covers(a auth.ACL, resource string) bool {
	name, prefixed := namesOf(a)
	return resource == name || prefixed && strings.HasPrefix(resource, name)
}

// firstCovered returns the first of some sorted topics that an ACL applies to, or "".
func firstCovered(a auth.ACL, topics []string) string {
	name, _ := namesOf(a)
	if i, _ := slices.BinarySearch(topics, name); a.Type == auth.TopicType && i < len(topics) && covers(a, topics[i]) {
		return topics[i]
	}
	return ""
}

// userOf returns the one user that an ACL is about. Any other principal may include every user.
func userOf(a auth.ACL) (name string, single bool) {
	name, single = strings.CutPrefix(a.Principal, auth.UserPrefix)
	return name, single && name != auth.Wildcard
}

// overlap reports whether two ACLs may apply to the same user and resource.
func overlap(a, b auth.ACL) bool {
	userA, singleA := userOf(a)
	userB, singleB := userOf(b)
	nameA, _ := namesOf(a)
	nameB, _ := namesOf(b)
	return a.Type == b.Type && (!singleA || !singleB || userA == userB) && (covers(a, nameB) || covers(b, nameA))
}
