package join

import (
	"log/slog"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/etcdmember"
)

func TestMemberName(t *testing.T) {
	for _, c := range []struct{ advertised, address, recorded, want string }{
		{"localhost", "127.0.0.1", "", "localhost"},
		{"localhost", "192.0.2.1", "", ""}, // it leads elsewhere
		{"localhost", "192.0.2.1", "localhost", "localhost"},
		{"127.0.0.1", "127.0.0.1", "", ""},
		{"", "127.0.0.1", "localhost", ""},
	} {
		s := Session{opts: Options{Name: c.advertised, Logger: slog.New(slog.DiscardHandler)}, listenOn: c.address}
		if got := s.memberName(t.Context(), etcdmember.Record{HostName: c.recorded}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
