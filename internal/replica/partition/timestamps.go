package partition

import (
	"math"

	"github.com/raftsman/raftsman/internal/model/record"
)

// stamp sets the batches' timestamps to the leader's time, if the topic uses LogAppendTime. It changes
// them in place.
func (a *appender) stamp(items []pending) {
	if !a.p.currentSettings().LogAppendTime {
		return
	}
	now := a.p.cfg.Now().UnixMilli()
	for i := range items {
		if items[i].Marker != nil || items[i].command != nil {
			continue
		}
		record.Batch(items[i].Batch).SetMaxTimestamp(now, true)
		items[i].appendTime = now
	}
}

// appendTimeOf returns the append time for a response: -1 with CreateTime, and for a duplicate that of
// the first copy.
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
		return -1 // the first copy was removed, or cannot be read now
	}
	defer data.Release()
	var head [record.BatchHeaderLen]byte
	n := 0
	for _, piece := range data.Bytes() {
		n += copy(head[n:], piece)
	}
	if first := record.Batch(head[:]); n == len(head) && first.BaseOffset() == b.base && first.LogAppendTime() {
		return first.MaxTimestamp()
	}
	return -1
}
