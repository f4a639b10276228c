package auth_test

import (
	"math"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
)

func TestQuotaPrecedence(t *testing.T) {
	user, client, each := auth.Named("alice"), auth.Named("app"), auth.Default()
	both := auth.Entity{User: user, ClientID: client}
	order := []struct{ entity, sharedBy auth.Entity }{
		{both, both},
		{auth.Entity{User: user, ClientID: each}, both},
		{auth.Entity{User: user}, auth.Entity{User: user}},
		{auth.Entity{User: each, ClientID: client}, both},
		{auth.Entity{User: each, ClientID: each}, both},
		{auth.Entity{User: each}, auth.Entity{User: user}},
		{auth.Entity{ClientID: client}, auth.Entity{ClientID: client}},
		{auth.Entity{ClientID: each}, auth.Entity{ClientID: client}},
	}
	for first := range order {
		quotas := map[auth.Entity]auth.Limits{{User: auth.Named("bob")}: {auth.ProducerByteRate: 99}}
		for i, o := range order {
			if quotas[o.entity] = (auth.Limits{auth.ConsumerByteRate: 99}); i >= first {
				quotas[o.entity][auth.ProducerByteRate] = float64(i + 1)
			}
		}
		p := auth.NewPolicy(nil, nil, quotas)
		if rate, sharedBy, ok := p.Quota(auth.ProducerByteRate, &auth.Caller{Principal: alice}, "app"); !ok || rate != float64(first+1) || sharedBy != order[first].sharedBy {
			t.Errorf("%s should apply: rate %v, shared by %s", order[first].entity.Path(), rate, sharedBy.Path())
		}
		if _, _, ok := p.Quota(auth.RequestPercentage, &auth.Caller{Principal: alice}, "app"); ok {
			t.Error("a quota applies that nobody has")
		}
	}
}

func TestInvalidQuotas(t *testing.T) {
	user, ip := auth.Entity{User: auth.Named("alice")}, auth.Entity{IP: auth.Default()}
	f := func(e auth.Entity, name string, value float64, valid bool) {
		t.Helper()
		if err := (auth.Limits{name: value}).Validate(e); (err == nil) != valid {
			t.Errorf("%s=%v: %v", name, value, err)
		}
	}
	f(user, auth.ProducerByteRate, 1, true)
	f(user, auth.ProducerByteRate, 1.5, false)
	f(user, auth.ProducerByteRate, 0, false)
	f(user, auth.RequestPercentage, 0.5, true)
	f(user, auth.RequestPercentage, math.NaN(), false)
	f(user, auth.RequestPercentage, math.Inf(1), false)
	f(user, auth.ConnectionCreationRate, 1, false)
	f(ip, auth.ConnectionCreationRate, 1, true)
	f(ip, auth.ProducerByteRate, 1, false)
}

func TestInvalidEntityPaths(t *testing.T) {
	for _, path := range []string{
		"", "users", "users/", "users/a/", "users/a b", "users/%zz", "users/%61", "clients/c/users/u", "users/u/ips/10.0.0.1",
		"ips/host", "ips/::ffff:10.0.0.1", "ips/fe80::1%25eth0", "groups/g",
	} {
		if e, ok := auth.ParseEntity(path); ok {
			t.Errorf("%q is %+v", path, e)
		}
	}
}

// Each valid entity has a path of its own, and each valid path is that of an entity.
func FuzzEntity(f *testing.F) {
	f.Add("alice", "app")
	f.Add("<default>", "a/clients/b")
	f.Add("CN=é, O=100%", "..")
	f.Add("2001:db8::1", "users/<default>/clients/a%2Fb")
	f.Fuzz(func(t *testing.T, a, b string) {
		for _, e := range []auth.Entity{
			{User: auth.Named(a)}, {User: auth.Named(a), ClientID: auth.Named(b)}, {User: auth.Default(), ClientID: auth.Named(b)}, {IP: auth.Named(a)},
		} {
			if got, ok := auth.ParseEntity(e.Path()); ok != (e.Validate() == nil) || ok && got != e {
				t.Errorf("%+v has the path %q, which is %+v, %v", e, e.Path(), got, ok)
			}
		}
		if e, ok := auth.ParseEntity(b); ok && e.Path() != b {
			t.Errorf("%q is read as %q", b, e.Path())
		}
	})
}
