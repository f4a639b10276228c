package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/pace"
)

func TestSetMoveRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Host{moves: moveThrottles{out: &pace.Limiter{Rate: 100}, in: &pace.Limiter{Rate: 100}}}
		check := func(send, receive int64, wantOut, wantIn time.Duration) {
			t.Helper()
			h.SetMoveRates(send, receive)
			if out, in := h.moves.out.Reserve(100), h.moves.in.Reserve(100); out != wantOut || in != wantIn {
				t.Errorf("sending waits %s, and receiving %s", out, in)
			}
		}
		check(50, 10, 2*time.Second, 10*time.Second)
		check(0, 0, 3*time.Second, 11*time.Second) // one more second each
	})
}
