package partition

import (
	"math"

	"github.com/raftsman/raftsman/internal/record"
)

// stamp gives the batches of an entry the leader's time, if the topic wants that.
// The batches are the partition's, and nobody else has seen them yet.
func (p *Partition) stamp(items []pending) {
	if !p.currentSettings().LogAppendTime {
		return
	}
	now := p.cfg.Now().UnixMilli()
	for i := range items {
		if items[i].marker != nil {
			continue
		}
		record.Batch(items[i].batch).SetMaxTimestamp(now, true)
		items[i].appendTime = now
	}
}

// appendTime is what a producer is told: -1 for CreateTime, else the time of its
// batch, which for a duplicate is that of the first copy.
func (p *Partition) appendTime(it pending, b batchOutcome) int64 {
	switch {
	case it.appendTime == 0 || b.err != nil:
		return -1
	case !b.duplicate:
		return it.appendTime
	}
	p.mu.Lock()
	log := p.log
	p.mu.Unlock()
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
