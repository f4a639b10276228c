package auth_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
)

var anyACL = auth.Filter{Permission: auth.AnyPermission, Operation: auth.AnyOperation, Type: auth.AnyType, Pattern: auth.AnyPattern}

func TestFilters(t *testing.T) {
	exact, prefix := onTopic(auth.Allow, auth.Read, auth.Literal, "orders"), onTopic(auth.Allow, auth.All, auth.Prefixed, "ord")
	every := onTopic(auth.Deny, auth.Write, auth.Literal, "*")
	group := auth.ACL{Permission: auth.Allow, Principal: "User:*", Host: "10.0.0.0/8", Operation: auth.Read, Type: auth.GroupType, Name: "g", Pattern: auth.Literal}
	p := policyOf(group, exact, prefix, every, exact)
	f := func(change func(*auth.Filter), want ...auth.ACL) {
		t.Helper()
		filter := anyACL
		change(&filter)
		if got := p.ACLs(filter); filter.Validate() != nil || !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	f(func(*auth.Filter) {}, every, prefix, exact, group)
	f(func(f *auth.Filter) { f.Name = new("orders") }, exact)
	f(func(f *auth.Filter) { f.Name = new("*") }, every)
	f(func(f *auth.Filter) { f.Name = new("") })
	f(func(f *auth.Filter) { f.Name, f.Pattern = new("orders"), auth.Match }, every, prefix, exact)
	f(func(f *auth.Filter) { f.Name, f.Pattern = new("or"), auth.Match }, every)
	f(func(f *auth.Filter) { f.Name, f.Pattern = new("orders"), auth.Prefixed })
	f(func(f *auth.Filter) { f.Pattern = auth.Match }, every, prefix, exact, group)
	f(func(f *auth.Filter) { f.Pattern = auth.Prefixed }, prefix)
	f(func(f *auth.Filter) { f.Operation = auth.Read }, exact, group)
	f(func(f *auth.Filter) { f.Operation = auth.All }, prefix)
	f(func(f *auth.Filter) { f.Permission = auth.Deny }, every)
	f(func(f *auth.Filter) { f.Type = auth.GroupType }, group)
	f(func(f *auth.Filter) { f.Principal = new("User:*") }, group)
	f(func(f *auth.Filter) { f.Host = new("10.1.2.3") })
	if (auth.Filter{}).Validate() == nil {
		t.Error("a filter of unknown terms is valid")
	}
}

func TestInvalidACLs(t *testing.T) {
	f := func(change func(*auth.ACL), want string) {
		t.Helper()
		a := onTopic(auth.Allow, auth.Read, auth.Literal, "t")
		change(&a)
		if err := a.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f(func(a *auth.ACL) { a.Type = auth.AnyType }, "resource type")
	f(func(a *auth.ACL) { a.Pattern = auth.Match }, "pattern")
	f(func(a *auth.ACL) { a.Operation = auth.AnyOperation }, "operation")
	f(func(a *auth.ACL) { a.Permission = auth.AnyPermission }, "permission")
	f(func(a *auth.ACL) { a.Type = auth.ClusterType }, auth.ClusterName)
	f(func(a *auth.ACL) { a.Name = "" }, "empty")
	f(func(a *auth.ACL) { a.Name = "\xff" }, "UTF-8")
	f(func(a *auth.ACL) { a.Principal = "alice" }, "User:NAME")
	f(func(a *auth.ACL) { a.Host = "10.0.0.0/33" }, "CIDR")
}

func TestKafkasSpellings(t *testing.T) {
	for _, text := range []string{"describe-configs", "DescribeConfigs", "DESCRIBE_CONFIGS"} {
		var op auth.Operation
		if err := op.UnmarshalText([]byte(text)); err != nil || op != auth.DescribeConfigs {
			t.Errorf("%s is %s, %v", text, op, err)
		}
	}
}

// A valid ACL is stored without loss, and applies to its own resource.
func FuzzACL(f *testing.F) {
	f.Add([]byte(`{"permission":"allow","principal":"User:a","host":"10.0.0.0/8","operation":"read","resource_type":"topic","resource_name":"t","pattern":"prefixed"}`))
	f.Add([]byte(`{"permission":"DENY","principal":"User:*","host":"*","operation":"ALL","resource_type":"TransactionalId","resource_name":"*","pattern":"literal"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var a, again auth.ACL
		if json.Unmarshal(text, &a) != nil || a.Validate() != nil {
			return
		}
		stored, err := json.Marshal(a)
		if err != nil || json.Unmarshal(stored, &again) != nil || again != a {
			t.Fatalf("%v is stored as %s, %v", a, stored, err)
		}
		from := somewhere
		if hosts, ok := auth.ParseHost(a.Host); ok {
			from = hosts.Addr()
		} else if a.Host != auth.Wildcard {
			return
		}
		if got := policyOf(a).Allows(&auth.Caller{Principal: a.Principal, Host: from}, a.Operation, auth.Resource{Type: a.Type, Name: a.Name}); got != (a.Permission == auth.Allow) {
			t.Fatalf("%v allows: %v", a, got)
		}
	})
}
