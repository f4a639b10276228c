package leadership

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestOldAttemptsAreForgotten(t *testing.T) {
	h, now := Balancer{retry: make(map[cluster.RaftGroupID]attempts)}, time.Now()
	h.noteLocked(cluster.ShardID(1), true, false, now.Add(-3*maxRetry))
	h.noteLocked(cluster.ShardID(2), true, true, now) // an urgent transfer leaves no backoff
	h.noteLocked(cluster.ShardID(3), false, false, now.Add(-maxRetry))
	if h.forgetAttempts(now); len(h.retry) != 1 || h.retry[cluster.ShardID(3)].count != 1 {
		t.Errorf("it remembers %v, want only shard 3", h.retry)
	}
}
