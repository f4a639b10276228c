package testetcd

import (
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Protect has etcd refuse whoever names no user, and returns a client that names
// root. expire ends all of its tokens, as time does to those out of use.
func (s *Server) Protect(t testing.TB) (c *clientv3.Client, expire func()) {
	t.Helper()
	const user, password = "root", "secret"
	admin := s.Client(t)
	if _, err := admin.UserAdd(t.Context(), user, password); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.UserGrantRole(t.Context(), user, "root"); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.AuthEnable(t.Context()); err != nil {
		t.Fatal(err)
	}
	cfg := ClientConfig(s.Endpoint())
	cfg.Username, cfg.Password = user, password
	cfg.DialTimeout = time.Minute
	c, err := clientv3.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, func() {
		t.Helper()
		if _, err := c.UserChangePassword(t.Context(), user, password); err != nil { // it is the same one
			t.Fatal(err)
		}
	}
}
