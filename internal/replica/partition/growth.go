package partition

import (
	"time"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	// growthHorizon is how far ahead a partition is planned for if no limit is in sight.
	growthHorizon = 24 * time.Hour
	// A rate is trusted for trustedAges times as long as it has been seen, or for trustedTime. Otherwise the
	// first burst of records would count as a week of them, and an unused partition as a full one.
	trustedAges, trustedTime = 7, time.Hour
	// maxGrowth keeps the sums of all partitions from overflowing.
	maxGrowth = 1 << 44
)

// Forecast returns the partition's size, and by how much retention will let it grow on this disk. It waits for
// neither the disk nor an apply.
func (p *Partition) Forecast() (size, growth int64) {
	p.mu.Lock()
	log := p.log
	p.mu.Unlock()
	if log == nil {
		return 0, 0
	}
	if p.applyMu.TryLock() {
		p.activeSince.Store(p.state.active.since)
		p.applyMu.Unlock()
	}
	st := log.State()
	rate := writeRate(st, p.activeSince.Load(), p.cfg.Now())
	return bytesOf(st), forecastGrowth(st, rate, p.currentSettings())
}

// writeRate returns the bytes a second at which a log's records have arrived, or 0 if that is unknown.
// activeSince is in Unix ms.
func writeRate(st seglog.State, activeSince int64, now time.Time) float64 {
	bytes, since := bytesOf(st), activeSince
	if len(st.Segments) > 1 {
		bytes -= st.Segments[0].Bytes
		since = st.Segments[0].MaxTimestamp
	}
	if since <= 0 || since >= now.UnixMilli() {
		return 0
	}
	return float64(bytes) / now.Sub(time.UnixMilli(since)).Seconds()
}

// forecastGrowth returns what a log lacks of the nearest limit of its retention. Without a limit in sight, it
// returns the records of growthHorizon, up to diskspace.AssumedGrowth.
func forecastGrowth(st seglog.State, rate float64, s Settings) int64 {
	size := bytesOf(st)
	evictsEarly := s.Remote.Enable && !s.Remote.CopyDisable
	allExpired := size == 0 && st.Next > 0
	if evictsEarly || allExpired {
		return 0
	}
	bytesIn := func(d time.Duration) int64 { return int64(min(rate*d.Seconds(), maxGrowth)) }
	ahead := diskspace.AssumedGrowth(size)
	if rate > 0 {
		ahead = min(ahead, bytesIn(growthHorizon))
	}
	if !s.CleanupDelete {
		return ahead
	}
	inSight := func(lacking int64) bool { return lacking <= max(trustedAges*size, bytesIn(trustedTime)) }
	// Retention deletes whole segments, so both limits are exceeded by up to one.
	byTime, timeInSight := int64(maxGrowth), false
	if s.RetentionTime >= 0 && rate > 0 {
		lacking := max(bytesIn(s.RetentionTime)-size, 0)
		byTime = lacking + min(s.SegmentBytes, ahead)
		timeInSight = inSight(lacking)
	}
	if s.RetentionBytes >= 0 && inSight(s.RetentionBytes-size) {
		limit := min(s.RetentionBytes, maxGrowth)
		limit += min(s.SegmentBytes, max(limit, size))
		return min(max(limit-size, 0), byTime)
	}
	if timeInSight {
		return byTime
	}
	return ahead
}
