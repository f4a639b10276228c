package replication

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// moveCredits exempts new writes from Config.MoveRate. For each byte that a group commits during a
// move, one byte goes to the learner unthrottled, as it would to any follower. The learner's backlog
// thus shrinks at the configured rate, however fast the group is written.
type moveCredits struct {
	written atomic.Int64 // bytes of all entries applied here

	mu        sync.Mutex
	byLearner map[uint64]moveCredit
}

type moveCredit struct {
	spent int64 // the learner's credit is moveCredits.written less this
	used  time.Time
}

// charge returns how many of the bytes about to be sent to a learner count against the rate. A move
// that has paused starts again without credit, so that it causes no burst.
func (c *moveCredits) charge(learner uint64, bytes int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byLearner == nil {
		c.byLearner = make(map[uint64]moveCredit)
	}
	now, written := time.Now(), c.written.Load()
	maps.DeleteFunc(c.byLearner, func(_ uint64, old moveCredit) bool { return now.Sub(old.used) > stageIdle })
	credit, known := c.byLearner[learner]
	if !known {
		credit.spent = written
	}
	exempt := min(bytes, written-credit.spent)
	c.byLearner[learner] = moveCredit{credit.spent + exempt, now}
	return bytes - exempt
}
