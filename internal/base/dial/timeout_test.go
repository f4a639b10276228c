package dial

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// TestGatewayPaused, a system test, covers a process that does not run.
func TestSilenceLimitExpiresOnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := WithSilenceLimit(t.Context(), 2*time.Second)
		defer cancel()
		<-ctx.Done()
		expect.That(time.Since(began)).Is(t, 2*time.Second)
		expect.That(ctx.Err()).Is(t, context.DeadlineExceeded)
	})
}
