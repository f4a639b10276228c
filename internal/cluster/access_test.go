package cluster_test

import (
	"encoding/json"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

var (
	aliceReads = auth.ACL{Permission: auth.Allow, Principal: "User:alice", Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: "t", Pattern: auth.Literal}
	aliceQuota = auth.Entity{User: auth.Named("alice"), ClientID: auth.Named("a/b")}
)

func mayRead(v *cluster.View) bool {
	return v.Policy().Allows(&auth.Caller{Principal: "User:alice", Host: netip.IPv6Loopback()}, auth.Read, auth.Topic("t"))
}

func userNames(v *cluster.View) string {
	return strings.Join(slices.Sorted(maps.Keys(v.Policy().Users)), " ")
}

// applied returns the view that has a change.
func (s running) applied(t *testing.T, rev int64, err error) *cluster.View {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	return s.sees(t, "the change", func(v *cluster.View) bool { return v.Revision >= rev })
}

// setPassword deletes the user if the password is empty.
func (s running) setPassword(t *testing.T, name, password string) *cluster.View {
	t.Helper()
	rev, err := s.EditUser(t.Context(), name, func(scram map[string]auth.Verifier) error {
		if clear(scram); password == "" {
			return nil
		}
		u, err := auth.NewUser(password)
		maps.Copy(scram, u.SCRAM)
		return err
	})
	return s.applied(t, rev, err)
}

func (s running) grant(t *testing.T) *cluster.View {
	t.Helper()
	errs, rev := s.CreateACLs(t.Context(), []auth.ACL{aliceReads})
	return s.applied(t, rev, errs[0])
}

func (s running) revoke(t *testing.T) *cluster.View {
	t.Helper()
	deleted, rev, err := s.DeleteACLs(t.Context(), func(a auth.ACL) bool { return a == aliceReads })
	if len(deleted) == 0 {
		t.Errorf("no ACL was deleted: %v", err)
	}
	return s.applied(t, rev, err)
}

func (s running) byHand(t *testing.T, c *clientv3.Client, key, value string) *cluster.View {
	t.Helper()
	resp, err := c.Put(t.Context(), base+key, value)
	if err != nil {
		t.Fatal(err)
	}
	return s.applied(t, resp.Header.Revision, nil)
}

func TestAccessInTheViewAndOnDisk(t *testing.T) {
	t.Parallel()
	c, dir := testetcd.Start(t).Client(t), t.TempDir()
	if open(t, c, "").View().Policy() != nil {
		t.Error("a node that knows nothing has a policy")
	}
	s := made(t, c, dir)
	key := s.setPassword(t, "a/b c", "one").Policy().Users["a/b c"].DecoyKey
	before := s.setPassword(t, "a/b c", "two")
	s.grant(t)
	rev, err := s.EditQuota(t.Context(), aliceQuota, func(l auth.Limits) { l[auth.ProducerByteRate] = 5 })
	after := s.applied(t, rev, err)
	if errs, rev := s.CreateACLs(t.Context(), []auth.ACL{aliceReads}); errs[0] != nil || rev != 0 {
		t.Errorf("the same ACL again: revision %d, %v", rev, errs)
	}
	if mayRead(before) || s.byHand(t, c, "config/later", "{}").Policy() != after.Policy() {
		t.Error("a policy is not the snapshot of its last change")
	}
	s.Close()

	restarted := open(t, c, dir)
	for _, v := range []*cluster.View{after, restarted.View()} {
		p := v.Policy()
		if u := p.Users["a/b c"]; !mayRead(v) || u.Validate() != nil || key == "" || u.DecoyKey != key || p.Quotas[aliceQuota][auth.ProducerByteRate] != 5 {
			t.Errorf("from %v: %+v", v.Source, p)
		}
	}
	restarted.start(t)
	restarted.sees(t, "etcd", func(v *cluster.View) bool { return v.Source == cluster.SourceEtcd })
	restarted.setPassword(t, "a/b c", "")
	restarted.revoke(t)
	rev, err = restarted.EditQuota(t.Context(), aliceQuota, func(l auth.Limits) { clear(l) })
	if v := restarted.applied(t, rev, err); mayRead(v) || userNames(v) != "" || len(v.Policy().Quotas) > 0 || len(dump(t, c)) != 1 {
		t.Errorf("left %+v, %v", v.Policy(), dump(t, c))
	}
}

func TestACLsWrittenByHand(t *testing.T) {
	t.Parallel()
	c, dir := testetcd.Start(t).Client(t), t.TempDir()
	s := made(t, c, dir)
	f := func(id, value string, allowed bool, broken string) {
		t.Helper()
		v := s.byHand(t, c, "acls/"+id, value)
		if why := v.Broken["acls/"+id]; mayRead(v) != allowed || !strings.Contains(why, broken) || (why == "") != (broken == "") {
			t.Errorf("allowed: %v; broken: %q", mayRead(v), why)
		}
	}
	const rest = `"principal":"User:alice","operation":"Read","resource_type":"topic","resource_name":"t"}`
	f("a", `{"permission":"allow",`+rest, true, "")
	f("a", `{"permission":"allow","comment":"for reports","by":"ann",`+rest, true, "")
	f("a", `nonsense`, true, "not valid JSON") // its last good value stays
	f("b", `{"permission":"deny","hosts":"10.0.0.1",`+rest, false, "only superusers")
	f("b", `{"permission":"allow"}`, true, "missing field")
	f("b", ``, false, "only superusers")
	s.Close()

	s = open(t, c, dir)
	if mayRead(s.View()) {
		t.Error("allowed after a restart")
	}
	s.start(t)
	f("b", `{"permission":"deny","host":"10.0.0.1",`+rest, true, "")
	if mayRead(s.revoke(t)) {
		t.Error("the last good value of a broken key can't be revoked")
	}
}

func TestAccessNeedsItsLevel(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	put(t, c, "meta", cluster.Meta{ClusterID: "older", Epoch: 1, Format: cluster.FormatVersion})
	put(t, c, "level", cluster.Level{Level: featurelevel.Security - 1})
	s := made(t, c, "")
	admin, err := auth.NewUser("secret")
	if err != nil {
		t.Fatal(err)
	}
	errs, _ := s.CreateACLs(t.Context(), []auth.ACL{aliceReads})
	_, userErr := s.EditUser(t.Context(), "alice", func(scram map[string]auth.Verifier) error { maps.Copy(scram, admin.SCRAM); return nil })
	_, quotaErr := s.EditQuota(t.Context(), aliceQuota, func(l auth.Limits) { l[auth.ProducerByteRate] = 5 })
	_, _, secureErr := s.Secure(t.Context(), cluster.Security{By: 1}, "admin", admin)
	for i, err := range append(errs, userErr, quotaErr, secureErr) {
		if !errors.Is(err, cluster.ErrLevel) || len(dump(t, c)) > 0 {
			t.Errorf("change %d: %v", i, err)
		}
	}

	put(t, c, "level", cluster.Level{Level: featurelevel.Security})
	s.sees(t, "the level", func(v *cluster.View) bool { return v.CheckSecurityLevel() == nil })
	_, rev, err := s.Secure(t.Context(), cluster.Security{By: 1}, "admin", admin)
	if v := s.applied(t, rev, err); v.Security == nil || userNames(v) != "admin" {
		t.Errorf("secured: %+v, users %q", v.Security, userNames(v))
	}
	if found, _, err := s.Secure(t.Context(), cluster.Security{By: 2}, "second", admin); !errors.Is(err, cluster.ErrSecured) || found.By != 1 || len(dump(t, c)) != 1 {
		t.Errorf("secured again: %+v, %v", found, err)
	}
}

func TestAccessIsSavedAtOnce(t *testing.T) {
	t.Parallel()
	c, dir := testetcd.Start(t).Client(t), t.TempDir()
	made(t, c, "").setPassword(t, "alice", "secret")
	store, err := cluster.New(cluster.Options{Client: c, Cluster: "test", Dir: dir, SaveInterval: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	s := running{store, &logs{}}
	s.start(t)
	saved := func(what string, want bool) {
		t.Helper()
		eventually(t, what, func() bool { v := open(t, c, dir).View(); return v.Policy() != nil && mayRead(v) == want })
	}
	saved("the first view", false)
	s.grant(t)
	saved("the ACL", true)
	s.revoke(t)
	saved("its deletion", false)
}

func TestRestoreOfAccess(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	for _, name := range []string{"alice", "bob", "carol"} {
		s.setPassword(t, name, "old")
	}
	s.grant(t)
	stale, rolledBack := s.evidence(t, 1), dump(t, c)
	s.setPassword(t, "bob", "")
	s.setPassword(t, "carol", "new")
	s.byHand(t, c, "security-enforced", "true")
	s.revoke(t)
	current, public, want := s.evidence(t, 3), s.evidence(t, 2), dump(t, c)
	var err error
	if public.View, err = s.PublicPicture(); err != nil || strings.Contains(string(public.View), "stored_key") {
		t.Fatalf("the public view is %s, %v", public.View, err)
	}
	changes := func(want string, evidence ...cluster.Evidence) *cluster.RestorePlan {
		t.Helper()
		p := planOf(t, c, s, evidence...)
		var got []string
		shown, _ := json.Marshal(p)
		for _, w := range p.Writes {
			if shown = append(shown, w.Brief()...); strings.Contains(w.Key, "/") {
				got = append(got, map[bool]string{true: "-", false: "+"}[w.Delete]+w.Key)
			}
		}
		if strings.Join(got, " ") != want || strings.Contains(string(shown), "stored_key") {
			t.Errorf("writes %v, want %s\n%s", got, want, shown)
		}
		return p
	}
	if !changes("", stale, public).Well {
		t.Error("withheld verifiers make etcd unwell")
	}

	// A frozen etcd is no witness, but it has the verifiers.
	s.byHand(t, c, "frozen", "{}")
	changes("", public)

	if _, err := c.Delete(t.Context(), base, withPrefix); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the freeze", isFrozen)
	changes("", public)
	changes("+users/alice +users/carol", public, current)
	if p := changes("+users/alice", stale, public); !strings.Contains(strings.Join(p.Differences, "\n"), "users/carol is left out") {
		t.Errorf("differences: %q", p.Differences)
	}

	for key, value := range rolledBack {
		put(t, c, key, value)
	}
	p := changes("-users/bob +users/carol -acls/"+aliceReads.ID(), stale, current)
	if err := cluster.Restore(t.Context(), c, s.Keys(), p, func(int) {}); err != nil {
		t.Fatal(err)
	}
	if why := same(want, dump(t, c)); why != "" {
		t.Error(why)
	}
	if v := s.sees(t, "the thaw", func(v *cluster.View) bool { return !isFrozen(v) && v.Meta.Epoch == 2 }); userNames(v) != "alice carol" || mayRead(v) {
		t.Errorf("restored %+v", v.Policy())
	}
}
