package acls

import (
	"slices"
	"sort"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

const everyone = auth.UserPrefix + auth.Wildcard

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

// covered returns the part of some sorted topics that an ACL applies to.
func covered(a auth.ACL, topics []string) []string {
	if a.Type != auth.TopicType {
		return nil
	}
	name, _ := namesOf(a)
	first, _ := slices.BinarySearch(topics, name)
	topics = topics[first:]
	return topics[:sort.Search(len(topics), func(i int) bool { return !covers(a, topics[i]) })]
}

// touches reports whether an ACL applies to a topic in one of some sorted lists.
func touches(a auth.ACL, lists ...[]string) bool {
	return slices.ContainsFunc(lists, func(topics []string) bool { return len(covered(a, topics)) > 0 })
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

func firstOverlap(a auth.ACL, others []auth.ACL) int {
	return slices.IndexFunc(others, func(b auth.ACL) bool { return overlap(a, b) })
}

// firstRestriction returns the index of the first valid deny that may take something from an allow, or -1.
// Other operations imply the two that describe.
func firstRestriction(allow auth.ACL, denies []auth.ACL) int {
	operations := []auth.Operation{allow.Operation, auth.All, auth.Describe, auth.DescribeConfigs}
	return slices.IndexFunc(denies, func(deny auth.ACL) bool {
		return overlap(allow, deny) && (allow.Operation == auth.All || slices.Contains(operations, deny.Operation))
	})
}

// An index has ACLs by the result of namesOf.
type index map[indexKey][]auth.ACL

type indexKey struct {
	principal, name string
	prefixed        bool
}

func indexOf(acls []auth.ACL) index {
	x := index{}
	for _, a := range acls {
		name, prefixed := namesOf(a)
		key := indexKey{a.Principal, name, prefixed}
		x[key] = append(x[key], a)
	}
	return x
}

// includes reports whether one of the ACLs allows or denies everything that a does.
func (x index) includes(a auth.ACL) bool {
	has := func(key indexKey) bool {
		return slices.ContainsFunc(x[key], func(b auth.ACL) bool {
			return b.Permission == a.Permission && b.Type == a.Type &&
				(b.Host == a.Host || b.Host == auth.Wildcard) && (b.Operation == a.Operation || b.Operation == auth.All)
		})
	}
	name, prefixed := namesOf(a)
	for _, principal := range []string{a.Principal, everyone} {
		if has(indexKey{principal, name, prefixed}) {
			return true
		}
		for n := range len(name) + 1 {
			if has(indexKey{principal, name[:n], true}) {
				return true
			}
		}
	}
	return false
}
