package etcdmember

import (
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"testing"

	"go.uber.org/zap"
)

// TestRemovedMemberEndsOneRequest: etcd panics where a member is asked how it is just when
// it was removed. The node goes on; all else that etcd panics for ends it.
func TestRemovedMemberEndsOneRequest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		says  string
		panic any
	}{{"failed to find local ID in cluster members", nil}, {"failed to apply", "failed to apply: no space"}} {
		ended := make(chan any)
		go func() {
			defer func() { ended <- recover() }()
			NewLog(slog.New(slog.DiscardHandler), nil).Panic(c.says, zap.Error(errors.New("no space")))
		}()
		if got := <-ended; got != c.panic {
			t.Errorf("%s: panic %v", c.says, got)
		}
	}
}

func TestFatalErrorSaysWhy(t *testing.T) {
	t.Parallel()
	said := make(chan error)
	log := NewLog(slog.New(slog.DiscardHandler), func(err error) {
		said <- err
		runtime.Goexit() // in place of the process
	})
	go log.Named("wal").Fatal("failed to purge snap file", zap.Error(errors.New("no such directory")))
	if err := <-said; !errors.Is(err, ErrFatal) || !strings.HasSuffix(err.Error(), ": failed to purge snap file: no such directory") {
		t.Errorf("got %v", err)
	}
}
