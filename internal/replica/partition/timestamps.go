package partition

import (
	"math"

	"github.com/raftsman/raftsman/internal/record"
)

// stamp gives the batches of an entry the leader's time, if the topic wants that.
// The batches are the partition's, and nobody else has seen them yet.
func (a *appender) stamp(items []pending) {
	if !a.p.currentSettings().LogAppendTime {
		return
	}
	now := a.p.cfg.Now().UnixMilli()
	for i := range items {
		if items[i].Marker != nil {
			continue
		}
		record.Batch(items[i].Batch).SetMaxTimestamp(now, true)
		items[i].appendTime = now
	}
}

// appendTime is what a producer is told: -1 for CreateTime, else the time of its
// batch, which for a duplicate is that of the first copy.
func (a *appender) appendTimeOf(it pending, b batchOutcome) int64 {
	switch {
	case it.appendTime == 0 || b.err != nil:
		return -1
	case !b.duplicate:
		return it.appendTime
	}
	a.p.mu.Lock()
	log := a.p.log
	a.p.mu.Unlock()
	data, err := log.Read(b.base, 0, true, math.MaxInt64)
	if err != nil {
		return -1 // it has gone, or can't be read now
	}
	defer data.Release()
	var head [record.BatchHeaderLen]byte
	n := 0
	for _, piece := range data.Bytes() {
		n += copy(head[n:], piece)
	}
	if first := record.Batch(head[:]); n == len(head) && first.LogAppendTime() {
		return first.MaxTimestamp()
	}
	return -1
}
