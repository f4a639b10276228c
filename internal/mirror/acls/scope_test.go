package acls

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/cluster"
)

func allowOn(principal, name string, pattern auth.Pattern) auth.ACL {
	return auth.ACL{Permission: auth.Allow, Principal: principal, Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: name, Pattern: pattern}
}

func TestScopeOf(t *testing.T) {
	topics := map[string]cluster.Topic{}
	for prefix, from := range map[string]cluster.TopicMirror{"m": {Name: "m", State: cluster.TopicMirrored}, "p": {Name: "m", State: cluster.TopicPromoted}, "o": {Name: "other", State: cluster.TopicMirrored}, "s": {Name: "m"}, "__": {}} {
		for i := range 4 {
			topics[fmt.Sprint(prefix, i)] = cluster.Topic{Mirror: from}
		}
	}
	s := scopeOf(&cluster.View{Topics: cluster.TopicMapOf(topics)}, "m", cluster.Mirror{Promoted: true})
	if got := fmt.Sprint(s.mirrored, s.promoted, s.foreign, s.ended); got != "[m0 m1 m2 m3] [p0 p1 p2 p3] [o0 o1 o2 o3 s0 s1 s2 s3] true" {
		t.Error(got)
	}
}

func TestWhichACLsConcernAMirror(t *testing.T) {
	f := func(patterns, name string, pattern auth.Pattern, want bool) {
		t.Helper()
		s := scope{mirror: cluster.Mirror{Topics: strings.Fields(patterns)}, mirrored: []string{"old"}, arriving: []string{"new"}}
		if s.concerns(allowOn("User:u", name, pattern)) != want {
			t.Errorf("want %t", want)
		}
	}
	f("ab", "old", auth.Literal, true)
	f("ab", "new", auth.Literal, true)
	f("ab", "ol", auth.Literal, false)
	f("ab", "a", auth.Prefixed, true)
	f("ab", "abc", auth.Prefixed, false)
	f("ab", "x", auth.AnyPattern, true)
	f("*b", "x", auth.Prefixed, true)
	f("", "x", auth.Prefixed, true)
	f("", "__x", auth.Prefixed, false)
}

func TestACLsOfOtherSubjectsDecideNothing(t *testing.T) {
	own := allowOn("User:u", "a", auth.Literal)
	f := func(change func(*auth.ACL), overlaps bool) {
		t.Helper()
		other := own
		if change(&other); overlap(own, other) != overlaps || overlap(other, own) != overlaps || decides([]auth.ACL{other}, auth.Allow, own, "a") {
			t.Errorf("%v is misjudged", other)
		}
	}
	f(func(a *auth.ACL) { a.Principal = "User:*" }, true)
	f(func(a *auth.ACL) { a.Host = "127.0.0.1" }, true)
	f(func(a *auth.ACL) { a.Type = auth.GroupType }, false)
	f(func(a *auth.ACL) { a.Name = "ab" }, false)
}

func TestFindingsAreBounded(t *testing.T) {
	for _, n := range []int{maxFindings, maxFindings + 5} {
		denial, s := allowOn("User:denied", "t", auth.Prefixed), scope{promoted: []string{"t"}}
		denial.Permission = auth.Deny
		listed := []auth.ACL{denial, allowOn("User:*", "a", auth.Literal), allowOn("User:ANONYMOUS", "a", auth.Literal), denial}
		listed[0].Name = "a"
		for i := range n {
			listed, s.mirrored = append(listed, allowOn(fmt.Sprint("User:", i), "a", auth.Literal)), append(s.mirrored, fmt.Sprintf("t%03d", i))
		}
		p, got := newPlan(s, listed, nil), map[string]int{}
		for _, f := range append(p.report(&cluster.View{Security: new(cluster.Security)}), p.exposed(nil)...) {
			got[f.Code]++
		}
		if want := min(n, maxFindings+1); !maps.Equal(got, map[string]int{"user-missing": want, "topic-exposed": want, "acls-promoted": 1}) {
			t.Errorf("%d users and topics give %v", n, got)
		}
	}
}
