package acls

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
)

func allowOn(principal, name string, pattern auth.Pattern) auth.ACL {
	return auth.ACL{Permission: auth.Allow, Principal: principal, Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: name, Pattern: pattern}
}

func TestScopeOf(t *testing.T) {
	topics := map[string]cluster.Topic{"__consumer_offsets": {}}
	for prefix, from := range map[string]cluster.TopicMirror{"m": {Name: "m", State: cluster.TopicMirrored}, "p": {Name: "m", State: cluster.TopicPromoted}, "o": {Name: "other", State: cluster.TopicMirrored}, "s": {Name: "m"}, "__": {}} {
		for i := range 4 {
			topics[fmt.Sprint(prefix, i)] = cluster.Topic{Mirror: from}
		}
	}
	s := scopeOf(&cluster.View{Topics: cluster.TopicMapOf(topics)}, "m", cluster.Mirror{}, nil)
	if got := fmt.Sprint(s.following, s.promoted, s.foreign, s.ended); got != "[m0 m1 m2 m3] [p0 p1 p2 p3] [__0 __1 __2 __3 o0 o1 o2 o3 s0 s1 s2 s3] false" {
		t.Error(got)
	}
}

func TestWhichACLsConcernAMirror(t *testing.T) {
	f := func(patterns, name string, pattern auth.Pattern, want bool) {
		t.Helper()
		s := scope{mirror: cluster.Mirror{Topics: strings.Fields(patterns), Exclude: []string{"ex*", "one"}}, following: []string{"new", "old"}}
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
	f("", "ex1", auth.Literal, false)
	f("", "ex", auth.Prefixed, false)
	f("", "e", auth.Prefixed, true)
	f("", "one", auth.Prefixed, true)
	f("", "__x", auth.Prefixed, true)
}

func TestACLsOfOtherSubjectsDecideNothing(t *testing.T) {
	own := allowOn("User:u", "a", auth.Literal)
	f := func(change func(*auth.ACL), overlaps bool) {
		t.Helper()
		other := own
		if change(&other); overlap(own, other) != overlaps || overlap(other, own) != overlaps || indexOf([]auth.ACL{other}).includes(own) != (other.Principal == everyone) {
			t.Errorf("%v is misjudged", other)
		}
	}
	f(func(a *auth.ACL) { a.Principal = "User:*" }, true)
	f(func(a *auth.ACL) { a.Host = "127.0.0.1" }, true)
	f(func(a *auth.ACL) { a.Type = auth.GroupType }, false)
	f(func(a *auth.ACL) { a.Name = "ab" }, false)
}

func TestNarrowingAndFindingsAreBounded(t *testing.T) {
	s := scope{promoted: []string{"t"}, fixed: []string{"t"}}
	for i := range maxNarrowed + 10 {
		s.following = append(s.following, fmt.Sprintf("t%05d", i))
	}
	s.arriving = s.following[:2*maxFindings]
	denial := allowOn("User:denied", "t", auth.Prefixed)
	denial.Permission = auth.Deny
	listed := []auth.ACL{denial, allowOn("User:u", "t", auth.Prefixed)}
	f := func(others []auth.ACL, want map[string]int) {
		t.Helper()
		p, got := newPlan(s, listed, nil, others), map[string]int{}
		for _, f := range p.report(new(cluster.View)) {
			if IsLoss(f) {
				got[f.Code]++
			}
		}
		if len(p.want) > 0 || !maps.Equal(got, want) {
			t.Errorf("%d ACLs, and the losses %v", len(p.want), got)
		}
	}
	f(nil, map[string]int{"acl-withheld": 1, "topic-unprotected": 2 * maxFindings, "topic-exposed": maxFindings + 1})
	f(listed, nil) // the remedies
}

func TestOneNodeWithoutTheGroupsClaimDeletesNoACLs(t *testing.T) {
	claim := func(name string) cluster.Node {
		return cluster.Node{Flags: map[string]string{cluster.FlagGroupsClaim: name}}
	}
	v := &cluster.View{Nodes: map[int32]cluster.Node{1: claim("groups"), 2: claim(cluster.NoGroupsClaim)}}
	if !scopeOf(v, "m", cluster.Mirror{}, nil).groups {
		t.Error("the ACLs of groups are no longer copied")
	}
}
