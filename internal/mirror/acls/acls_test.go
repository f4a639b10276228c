package acls_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/acls"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/audit"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// newStore has the metadata of a cluster without nodes.
func newStore(t *testing.T, etcd *testetcd.Server, name string) *cluster.Store {
	client := etcd.Client(t)
	s, err := cluster.New(cluster.Options{Client: client, Cluster: name})
	must(t, err)
	_, err = s.EnsureMeta(t.Context())
	must(t, err)
	_, err = client.Put(t.Context(), "/raftsman/"+name+"/level", fmt.Sprintf(`{"level":%d}`, featurelevel.Mirrors))
	must(t, err)
	done := make(chan error)
	go func() { done <- s.Run(t.Context()) }()
	t.Cleanup(func() { must(t, <-done, s.Close()) })
	testwait.For(t, "the feature level", func() error { return s.View().MirrorLevel() })
	return s
}

func codes(all []report.Finding) string {
	var words []string
	for _, f := range all {
		words = append(words, strings.TrimSpace(f.Code+" "+f.Subject))
	}
	return strings.Join(words, ", ")
}

func TestSync(t *testing.T) {
	ctx := t.Context()
	source := testcluster.Start(t, 1, func(cfg *node.Config) {
		cfg.Security = node.Security{Enabled: true, Bootstrap: true, AllowPlaintext: true, SuperUsers: []string{"User:ANONYMOUS"}}
	})
	client, store := source.Client(), newStore(t, source.Etcd, "standby")
	m := cluster.Mirror{ClusterID: source.Member(1).Node.ClusterID()}
	grants := kadm.NewACLs().Allow("User:alice").AllowHosts().Topics("a", "b").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	_, err := kadm.NewClient(client).CreateACLs(ctx, grants)
	must(t, err)
	own := auth.ACL{Permission: auth.Allow, Principal: "User:alice", Host: "*", Operation: auth.Read, Type: auth.TopicType, Name: "a", Pattern: auth.Literal}
	errs, _ := store.CreateACLs(ctx, []auth.ACL{own})
	must(t, errs...)

	sync := func(client *kgo.Client, name, wantCodes string, wantEvents ...string) {
		t.Helper()
		var events []string
		found, err := acls.Sync(ctx, client, store, name, m, nil, false, func(e audit.Event) { events = append(events, e.Request) })
		if err != nil || codes(found) != wantCodes || !slices.Equal(events, wantEvents) {
			t.Fatalf("findings %v, events %v, %v", found, events, err)
		}
	}
	check := func(want string) {
		t.Helper()
		if found, _, err := acls.Check(ctx, client, store.View(), "m", m); err != nil || codes(found) != want {
			t.Fatalf("findings %v, %v", found, err)
		}
	}
	inForce := func() []auth.ACL {
		return store.View().Policy().ACLs(auth.Filter{Permission: auth.AnyPermission, Operation: auth.AnyOperation, Type: auth.AnyType, Pattern: auth.AnyPattern})
	}
	const lacks = "acls-not-enforced, user-missing alice"
	check("")
	sync(client, "m", "")
	m.ACLs = true
	check(lacks)
	sync(client, "m", lacks, "CreateACLs", "CreateACLs")
	sync(client, "m", lacks)
	sync(testcluster.Start(t, 1, nil).Client(), "m", "acls-source-unsecured")

	// The marks survive a backup.
	access, err := store.View().Access()
	store = newStore(t, source.Etcd, "restored")
	must(t, err, store.RestoreAccess(ctx, 1, cluster.SecurityRestored{Backup: "b"}, access))
	testwait.True(t, "the restored ACLs", func() bool { return len(inForce()) == 2 })

	_, err = kadm.NewClient(client).DeleteACLs(ctx, grants)
	must(t, err)
	if _, err := acls.Sync(ctx, client, store, "m", cluster.Mirror{ACLs: true, ClusterID: "other"}, nil, false, nil); err == nil || !strings.Contains(err.Error(), "cluster id") {
		t.Errorf("another cluster: %v", err)
	}
	for _, idle := range []cluster.Mirror{{ACLs: true}, {ACLs: true, ClusterID: m.ClusterID, Promoted: true}} {
		if found, err := acls.Sync(ctx, nil, store, "m", idle, nil, false, nil); found != nil || err != nil { // without a request
			t.Errorf("%+v: %v, %v", idle, found, err)
		}
	}
	sync(client, "another", "")
	sync(client, "m", "", "DeleteACLs", "DeleteACLs")
	if got := inForce(); !slices.Equal(got, []auth.ACL{own}) {
		t.Errorf("left %v, want the operator's own", got)
	}
}
