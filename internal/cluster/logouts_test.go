package cluster_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

func TestLogouts(t *testing.T) {
	t.Parallel()
	c, dir, now := testetcd.Start(t).Client(t), t.TempDir(), time.Now()
	s := made(t, c, dir)
	logOut := func(id, user string, at time.Time) error {
		return s.LogOut(t.Context(), id, auth.Logout{Principal: user, Expires: at.Add(time.Minute)}, at)
	}
	want := func(when string, n int) {
		t.Helper()
		if got := len(s.View().Policy().Logouts); got != n {
			t.Fatalf("%s: %d logouts, want %d", when, got, n)
		}
	}
	for i := range 100 {
		expect.NoError(t, logOut(fmt.Sprint(i), "User:alice", now))
	}
	if logOut("more", "User:alice", now) == nil {
		t.Error("one user's logouts have no limit")
	}
	expect.NoError(t, logOut("bob", "User:bob", now.Add(time.Hour)))
	want("while another node's clock may still accept the tokens", 101)
	for i := range 5 {
		expect.NoError(t, logOut(fmt.Sprint("later-", i), "User:alice", now.Add(2*time.Hour)))
	}
	want("later", 6)

	s.Close()
	if _, kept := open(t, c, dir).View().Policy().Logouts["bob"]; !kept {
		t.Error("a node that starts without etcd has forgotten a logout")
	}
}
