package acls

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestPlansAgainstTheAuthorizer expects following topics to get the source's decisions, and the others to keep
// theirs after every step. No step may allow what neither the old nor the new ACLs do.
func TestPlansAgainstTheAuthorizer(t *testing.T) {
	names := []string{"a", "aa", "ab", "b", "ba"}
	for seed := range testseed.Each(t, 2000) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		m, topics := cluster.Mirror{Exclude: []string{"ba"}}, map[string]cluster.Topic{}
		if rnd.IntN(2) == 0 {
			m.Switch.State = cluster.SwitchReversed
		}
		var arriving []string
		for _, name := range names {
			if state := pick(rnd, cluster.TopicMirrored, cluster.TopicMirrored, cluster.TopicPromoted, "", "new"); state == "new" {
				arriving = append(arriving, name)
			} else {
				topics[name] = cluster.Topic{Mirror: cluster.TopicMirror{Name: "m", State: state}}
			}
		}
		s := scopeOf(&cluster.View{Topics: cluster.TopicMapOf(topics)}, "m", m, arriving)
		have, source := map[auth.ACL]bool{}, map[auth.ACL]bool{}
		for range 8 {
			a := allowOn(pick(rnd, "User:u", "User:v", everyone), pick(rnd, names...), pick(rnd, auth.Literal, auth.Prefixed))
			if a.Permission, a.Operation = pick(rnd, auth.Allow, auth.Allow, auth.Deny), pick(rnd, auth.Read, auth.Write, auth.All); rnd.IntN(5) == 0 {
				a = literal(a, auth.Wildcard)
			}
			pick(rnd, have, source)[a], pick(rnd, have, source)[a] = true, true
		}
		listed, before := slices.SortedFunc(maps.Keys(source), auth.ACL.Compare), maps.Clone(have)
		expect := func(topics []string, right func(got, old, there bool) bool) {
			t.Helper()
			for _, topic := range topics {
				if !right(mayRead(have, topic), mayRead(before, topic), mayRead(source, topic)) {
					t.Fatalf("seed %d, topic %s in %+v\nsource %v\nbefore %v\nnow %v", seed, topic, s, listed, before, have)
				}
			}
		}
		for round := range 3 {
			for _, step := range newPlan(s, listed, have, nil).steps() {
				for _, a := range step.acls {
					if have[a] = true; !step.keep {
						delete(have, a)
					}
					if round == 2 {
						t.Fatalf("seed %d: %v still changes", seed, a)
					}
					expect(s.fixed, func(got, old, _ bool) bool { return got == old })
					expect(s.following, func(got, old, there bool) bool { return !got || old || there })
				}
			}
			expect(s.following, func(got, _, there bool) bool { return got == there })
		}
	}
}

func pick[T any](rnd *rand.Rand, from ...T) T { return from[rnd.IntN(len(from))] }

func mayRead(acls map[auth.ACL]bool, topic string) bool {
	return auth.NewPolicy(nil, slices.Collect(maps.Keys(acls)), nil).Allows(&auth.Caller{Principal: "User:u"}, auth.Read, auth.Resource{Type: auth.TopicType, Name: topic})
}
