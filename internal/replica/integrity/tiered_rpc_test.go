package integrity

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestHangingNodeGetsOneProbeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l probeLimit
		f := func(takes time.Duration, responds bool) (same, other error) {
			expect.NoError(t, l.do(2, func() bool {
				same, other = l.do(2, func() bool { return true }), l.do(3, func() bool { return true })
				time.Sleep(takes)
				return responds
			}))
			return same, other
		}
		expect.That(f(0, false)).Is(t, nil, nil)
		expect.That(f(time.Minute, false)).Is(t, nil, nil)
		expect.That(f(time.Minute, true)).Is(t, errProbeHangs, nil)
		expect.That(f(0, true)).Is(t, nil, nil)
	})
}
