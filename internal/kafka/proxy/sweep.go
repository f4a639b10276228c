package proxy

import (
	"time"

	"github.com/raftsman/raftsman/internal/kafka"
)

// sweepInterval is far above the interval at which clients refresh their metadata.
const sweepInterval = time.Hour

// sweepLocked drops cached routes once per sweepInterval, because nobody tells a gateway that a topic,
// group or transactional id is gone. A route that is still needed is requested again.
func (v *view) sweepLocked() {
	now := v.now()
	if now.Sub(v.swept).Abs() < sweepInterval {
		return
	}
	v.swept = now
	v.groups = make(map[kafka.CoordinatorKey]int32)
	v.missing = make(map[topicKey]absence)
	for name, t := range v.topics {
		if t.stale {
			delete(v.topics, name)
			delete(v.names, t.id)
		}
		t.stale = true
	}
}
