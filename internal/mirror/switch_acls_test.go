package mirror_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/raftsman/raftsman/internal/mirror/switchover"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func enforceACLs(c *node.Config) {
	c.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, SuperUsers: []string{"User:ANONYMOUS"}}
}

func grantTo(user string, ops ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow("User:" + user).AllowHosts().Operations(ops...).ResourcePatternType(kadm.ACLPatternLiteral)
}

func (s *site) grant(all ...*kadm.ACLBuilder) {
	s.t.Helper()
	for _, acls := range all {
		s.must(s.admin.CreateACLs(s.t.Context(), acls))
	}
}

func (s *site) revoke(users ...string) {
	s.t.Helper()
	for _, user := range users {
		s.must(s.admin.DeleteACLs(s.t.Context(), grantTo(user, kadm.OpAny).Topics().Groups()))
	}
}

// hasACLs compares the users and resource names of the ACLs of topics and groups.
func (s *site) hasACLs(want ...string) error {
	s.t.Helper()
	results, err := s.admin.DescribeACLs(s.t.Context(),
		kadm.NewACLs().Allow().AllowHosts().Deny().DenyHosts().Topics().Groups().Operations(kadm.OpAny).ResourcePatternType(kadm.ACLPatternAny))
	s.must(results, err)
	var got []string
	for _, r := range results {
		for _, a := range r.Described {
			got = append(got, strings.TrimPrefix(a.Principal, "User:")+" "+a.Name)
		}
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		return fmt.Errorf("the ACLs are %q, want %q", got, want)
	}
	return nil
}

func (s *site) awaitACLs(want ...string) {
	s.t.Helper()
	testwait.For(s.t, "the ACLs", func() error { return s.hasACLs(want...) })
}

func (s *site) mirrorWithACLs(from *site) {
	s.t.Helper()
	s.post("a", fmt.Sprintf(`{"from":[%q],"topics":["a*"],"acls":true}`, from.Brokers()[0]), `"created"`)
	s.status("a", `"copying":1`)
}

func TestSwitchReplacesACLs(t *testing.T) {
	t.Parallel()
	east, west := startSite(t, 1, enforceACLs), startSite(t, 1, enforceACLs)
	d := &drill{t: t, primary: east, standby: west}
	east.create("a", "other")
	east.grant(grantTo("app", kadm.OpRead).Topics("a").Groups("g"), grantTo("app", kadm.OpDescribe).Clusters(),
		grantTo("wide", kadm.OpRead).Topics("*").Groups("g"), grantTo("boss", kadm.OpAll).Topics("*").Clusters(),
		grantTo("copier", kadm.OpRead, kadm.OpDescribeConfigs).Topics("*"), grantTo("copier", kadm.OpDescribe).Clusters())
	east.grant(grantTo("reader", kadm.OpRead, kadm.OpDescribeConfigs).Topics("a").Groups("g"), grantTo("reader", kadm.OpDescribe).Clusters())
	west.mirrorWithACLs(east)
	d.run(switchover.Reverse, errKilled.Error())
	west.revoke("app", "reader", "wide", "boss", "copier")
	d.run("", "<nil>")
	east.must(nil, east.hasACLs("boss *", "copier *", "wide g", "wide other"))

	east.revoke("wide", "boss", "copier")
	for range 3 {
		d.swap()
		d.primary.grant(grantTo("early", kadm.OpRead).Topics("a"), grantTo("late", kadm.OpRead).Topics("a"))
		d.standby.awaitACLs("early a", "late a")
		d.run(switchover.Confirm, errKilled.Error())
		d.primary.revoke("early")
		d.run("", "<nil>")
		d.standby.must(nil, d.standby.hasACLs("late a"))
		d.standby.revoke("late")
		d.primary.awaitACLs()
	}
}

func TestRevocationsFollowAFailbackByHand(t *testing.T) {
	t.Parallel()
	east, west := startSite(t, 1, enforceACLs), startSite(t, 1, enforceACLs)
	for _, s := range []*site{east, west} {
		s.create("a")
		s.grant(grantTo("app", kadm.OpRead).Topics("a").Groups("g"))
	}
	east.grant(grantTo("local", kadm.OpRead).Topics("a"))
	east.must(east.admin.DeleteTopic(t.Context(), "a"))
	east.mirrorWithACLs(west)
	west.revoke("app")
	east.awaitACLs("local a")
	east.status("a", `"acl-local","subject":"User:local"`)
}
