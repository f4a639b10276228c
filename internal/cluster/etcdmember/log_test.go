package etcdmember

import (
	"log/slog"
	"testing"
)

// TestRemovedMemberEndsOneRequest: etcd panics where a member is asked how it is just when
// it was removed. The node goes on; all else that etcd panics for ends it.
func TestRemovedMemberEndsOneRequest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		says  string
		panic any
	}{{"failed to find local ID in cluster members", nil}, {"failed to apply", "failed to apply"}} {
		ended := make(chan any)
		go func() {
			defer func() { ended <- recover() }()
			newEtcdLog(slog.New(slog.DiscardHandler)).Panic(c.says)
		}()
		if got := <-ended; got != c.panic {
			t.Errorf("%s: panic %v", c.says, got)
		}
	}
}
