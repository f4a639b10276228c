package cluster_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestRestoreAccess(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	s.byHand(t, c, "level", `{"level":3}`)
	user, err := auth.NewUser("secret")
	if err != nil {
		t.Fatal(err)
	}
	all := cluster.Access{
		Users: map[string]auth.User{"a/b": user}, ACLs: map[string]auth.ACL{}, Quotas: map[string]auth.Limits{"users/alice": {"producer_byte_rate": 1000}},
	}
	for i := range 200 { // more than one transaction takes
		all.ACLs[fmt.Sprint(i)] = aliceReads
	}
	restore := func(backup string, a cluster.Access, want error) cluster.Access {
		t.Helper()
		if err := s.RestoreAccess(t.Context(), 1, cluster.SecurityRestored{Backup: backup}, a); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
		got, err := s.byHand(t, c, "security-enforced", "true").Access() // a write waits for the view
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	s.grant(t)
	if got := restore("first", all, cluster.ErrNotNew); len(got.Users) > 0 {
		t.Error("a refused restore has written users")
	}
	s.revoke(t)

	restore("first", cluster.Access{Quotas: all.Quotas}, nil) // as if it were interrupted
	restore("second", all, cluster.ErrNotNew)
	if got := restore("first", all, nil); !reflect.DeepEqual(got, all) {
		t.Errorf("restored %+v", got)
	}

	s.byHand(t, c, "security", `{"by":1}`)
	s.revoke(t)
	if got := restore("first", all, nil); len(got.ACLs) > 0 {
		t.Error("a late repetition has brought back deleted ACLs")
	}
	if _, err := s.byHand(t, c, "acls/typo", "{").Access(); err == nil {
		t.Error("an ACL that may be a deny was left out")
	}
}
