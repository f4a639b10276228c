package iosched

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestUnlimitedSettingIsNotPaced(t *testing.T) {
	beside(t, 1, func(t *testing.T, l *steadyLog) {
		began, setting := time.Now(), pace.NewLimiter(-1)
		expect.NoError(t, l.Bulk(t.Context(), setting, 500*mib), l.Follow(t.Context(), setting, 500*mib))
		wantSeconds(t, "unlimited work", began, 0)
		expect.NoError(t, l.Bulk(t.Context(), nil, MinBulkRate))
		wantSeconds(t, "other work", began, 1)
	})
}
