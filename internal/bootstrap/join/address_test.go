package join

import (
	"log/slog"
	"testing"

	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
)

func TestMemberName(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://127.0.0.1:1")
	t.Setenv("NO_PROXY", "vm1,192.0.2.0/24")
	for _, c := range []struct{ advertised, address, recorded, want string }{
		{"vm1", "192.0.2.1", "", "vm1"},
		{"vm1", "192.0.2.2", "", ""}, // it leads elsewhere
		{"vm1", "192.0.2.2", "vm1", "vm1"},
		{"proxied", "192.0.2.1", "", ""},
		{"", "192.0.2.1", "vm1", ""},
	} {
		s := Session{opts: Options{Name: c.advertised, Logger: slog.New(slog.DiscardHandler)}, listenOn: c.address, resolved: []string{"192.0.2.1"}}
		if got := s.memberName(etcdmember.Record{HostName: c.recorded}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestOwnSeed(t *testing.T) {
	seeds := []resolvedSeed{{"vm1", []string{"192.0.2.1"}}, {"vm2", nil}, {"192.0.2.3", []string{"192.0.2.3"}}}
	for _, c := range []struct{ recorded, hostname, address, want string }{
		{"", "other", "192.0.2.1", "vm1"},
		{"", "VM2", "192.0.2.1", "vm2"}, // it got the address that vm1 had
		{"vm2", "other", "192.0.2.1", "vm2"},
		{"", "other", "192.0.2.3", ""},
	} {
		if got := ownSeed(seeds, c.recorded, c.hostname, c.address); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
