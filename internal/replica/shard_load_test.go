package replica

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const ownCores, sharedCores = 900 * time.Microsecond, 8 * time.Millisecond // how late timers fire under load

func TestStarvedNodeHasNoSpareCore(t *testing.T) {
	expect.That(nodeLoad{cores: 8, busy: 1, lateness: ownCores}.hasSpareCore()).Is(t, true)
	expect.That(nodeLoad{cores: 8, busy: 1, lateness: sharedCores}.hasSpareCore()).Is(t, false)
	expect.That(nodeLoad{cores: 2, busy: 2, lateness: ownCores}.hasSpareCore()).Is(t, false)
}

func TestSplitsForWaitingAreBounded(t *testing.T) {
	expect.That(nodeLoad{cores: 2, busy: 9, led: 3, lateness: ownCores}.mayOverlapWaits()).Is(t, true)
	expect.That(nodeLoad{cores: 64, busy: 4, led: 4, lateness: ownCores}.mayOverlapWaits()).Is(t, false)
	expect.That(nodeLoad{cores: 8, busy: 1, led: 1, lateness: sharedCores}.mayOverlapWaits()).Is(t, false)
}
