package auth_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

const alice = "User:alice"

var somewhere = netip.MustParseAddr("10.1.2.3")

func onTopic(permission auth.Permission, op auth.Operation, pattern auth.Pattern, name string) auth.ACL {
	return auth.ACL{Permission: permission, Principal: alice, Host: auth.Wildcard, Operation: op, Type: auth.TopicType, Name: name, Pattern: pattern}
}

func policyOf(acls ...auth.ACL) *auth.Policy { return auth.NewPolicy(nil, acls, nil) }

// The model's tables: the addresses that each host covers, and what allowing an operation implies.
var (
	covered = map[string][]string{
		"*": {"10.1.2.3", "10.9.9.9", "2001:db8::1"}, "10.1.2.3": {"10.1.2.3"}, "10.0.0.0/8": {"10.1.2.3", "10.9.9.9"},
		"2001:db8::/32": {"2001:db8::1"}, "example.org": nil,
	}
	implied = map[auth.Operation]auth.Operation{
		auth.Read: auth.Describe, auth.Write: auth.Describe, auth.Delete: auth.Describe, auth.Alter: auth.Describe, auth.AlterConfigs: auth.DescribeConfigs,
	}
)

func modelAllows(acls []auth.ACL, principal, host string, op auth.Operation, r auth.Resource) (allowed bool) {
	for _, a := range acls {
		named := a.Pattern == auth.Literal && (a.Name == r.Name || a.Name == "*") || a.Pattern == auth.Prefixed && strings.HasPrefix(r.Name, a.Name)
		if !named || a.Type != r.Type || a.Principal != principal && a.Principal != "User:*" || !slices.Contains(covered[a.Host], host) {
			continue
		}
		same := a.Operation == op || a.Operation == auth.All
		if a.Permission == auth.Deny && same {
			return false
		}
		allowed = allowed || a.Permission == auth.Allow && (same || implied[a.Operation] == op)
	}
	return allowed
}

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

func TestRandomACLsAgainstAModel(t *testing.T) {
	names := []string{"a", "b", "aa", "ab", "aab", "*", "*a"}
	// No ACL has a "z", so each of these stands for all other names below its prefix.
	asked := append(slices.Clone(names), "z")
	for _, name := range names {
		asked = append(asked, name+"z")
	}
	ops := []auth.Operation{auth.Read, auth.Write, auth.Describe, auth.DescribeConfigs, auth.AlterConfigs}
	verdicts := map[bool]int{}
	for seed := range testseed.Each(t, 2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		acls := make([]auth.ACL, rng.IntN(30))
		for i := range acls {
			acls[i] = auth.ACL{
				Permission: pick(rng, auth.Allow, auth.Allow, auth.Deny), Principal: pick(rng, alice, "User:bob", "User:*", "Group:alice"),
				Host: pick(rng, "*", "*", "10.1.2.3", "10.0.0.0/8", "2001:db8::/32", "example.org"), Operation: pick(rng, auth.All, pick(rng, ops...), pick(rng, ops...)),
				Type: pick(rng, auth.TopicType, auth.TopicType, auth.GroupType), Name: pick(rng, names...), Pattern: pick(rng, auth.Literal, auth.Prefixed),
			}
		}
		p := policyOf(acls...)
		for _, op := range ops {
			who, host, some := pick(rng, alice, "User:carol"), pick(rng, covered["*"]...), false
			for _, name := range asked {
				want := modelAllows(acls, who, host, op, auth.Topic(name))
				if p.Allows(&auth.Caller{Principal: who, Host: netip.MustParseAddr(host)}, op, auth.Topic(name)) != want {
					t.Fatalf("seed %d: %s from %s may %s %q: want %v\n%v", seed, who, host, op, name, want, acls)
				}
				some = some || want
			}
			if verdicts[some]++; p.AllowsSome(&auth.Caller{Principal: who, Host: netip.MustParseAddr(host)}, op, auth.TopicType) != some {
				t.Fatalf("seed %d: %s from %s may %s some topic: want %v\n%v", seed, who, host, op, some, acls)
			}
		}
	}
	if verdicts[true] < 1000 || verdicts[false] < 1000 {
		t.Errorf("the cases are one-sided: %v", verdicts)
	}
}

func TestOnlyAnAllowImpliesOtherOperations(t *testing.T) {
	for granted := auth.Read; granted <= auth.TwoPhaseCommit; granted++ {
		allowed := policyOf(onTopic(auth.Allow, granted, auth.Literal, "t"))
		denied := policyOf(onTopic(auth.Allow, auth.All, auth.Literal, "t"), onTopic(auth.Deny, granted, auth.Literal, "t"))
		for op := auth.Read; op <= auth.TwoPhaseCommit; op++ {
			if got := allowed.Allows(&auth.Caller{Principal: alice, Host: somewhere}, op, auth.Topic("t")); got != (op == granted || op == implied[granted]) {
				t.Errorf("with %s allowed, %s: %v", granted, op, got)
			}
			if got := denied.Allows(&auth.Caller{Principal: alice, Host: somewhere}, op, auth.Topic("t")); got != (op != granted) {
				t.Errorf("with all but %s allowed, %s: %v", granted, op, got)
			}
		}
	}
}

func TestHosts(t *testing.T) {
	f := func(host, from string, want bool) {
		t.Helper()
		a := onTopic(auth.Allow, auth.Read, auth.Literal, "t")
		a.Host = host
		addr, _ := netip.ParseAddr(from)
		if got := policyOf(a).Allows(&auth.Caller{Principal: alice, Host: addr}, auth.Read, auth.Topic("t")); got != want {
			t.Errorf("%s covers %s: %v", host, from, got)
		}
	}
	f("10.1.2.0/24", "10.1.2.255", true)
	f("10.1.2.0/24", "10.1.3.0", false)
	f("10.1.2.77/24", "10.1.2.3", true)
	f("::ffff:10.1.2.3", "10.1.2.3", true)
	f("::ffff:10.0.0.0/104", "10.1.2.3", true)
	f("::ffff:10.0.0.0/104", "11.1.2.3", false)
	f("0:0:0:0:0:0:0:1", "::1", true) // as Java writes it
	f("0.0.0.0/0", "::1", false)
	f("localhost", "127.0.0.1", false)
	f("0.0.0.0/0", "unknown", false)
	f("*", "unknown", true)
}

func TestAnUnreadableACLDeniesEverything(t *testing.T) {
	p := policyOf(onTopic(auth.Allow, auth.All, auth.Literal, "*"), auth.Unreadable())
	if p.Allows(&auth.Caller{Principal: alice, Host: somewhere}, auth.Read, auth.Topic("t")) || p.AllowsSome(&auth.Caller{Principal: alice, Host: somewhere}, auth.Read, auth.TopicType) {
		t.Error("something is allowed")
	}
	if listed := p.ACLs(anyACL); len(listed) != 1 {
		t.Errorf("listed %v", listed)
	}
}

// BenchmarkAllows gives all ACLs to the principal that asks, half of them prefixed.
func BenchmarkAllows(b *testing.B) {
	for _, n := range []int{10, 10_000} {
		b.Run(fmt.Sprintf("acls=%d", n), func(b *testing.B) {
			acls := make([]auth.ACL, n)
			for i := range acls {
				acls[i] = onTopic(auth.Allow, auth.Write, auth.Literal+auth.Pattern(i%2), fmt.Sprintf("team-%d.", i))
			}
			p, topic := policyOf(acls...), auth.Topic("team-7.orders")
			b.ReportAllocs()
			for b.Loop() {
				if !p.Allows(&auth.Caller{Principal: alice, Host: somewhere}, auth.Write, topic) {
					b.Fatal("denied")
				}
			}
		})
	}
}
