package partition

import (
	"context"
	"time"
)

// The methods in this file say, on the leader, how many records a new limit would delete. They count offsets, so
// each result is an upper bound.

// CountOlder counts the leading records that will have reached an age at the next round of maintenance.
// It may wait for tiered storage.
func (p *Partition) CountOlder(ctx context.Context, age time.Duration) (int64, error) {
	o, leading := p.Offsets()
	if !leading {
		return 0, ErrNotLeader
	}
	if age == 0 || o.Start == o.HighWatermark {
		return o.HighWatermark - o.Start, nil
	}
	cutoff := p.cfg.Now().Add(maintenanceInterval).UnixMilli() - age.Milliseconds()
	tiers := p.Tier().State()
	startsInStore := tiers.Local > tiers.Start && len(tiers.Runs) > 0
	if startsInStore && tiers.Runs[0].Oldest.MaxTimestamp >= cutoff { // no segment is due, so no download is needed
		return 0, nil
	}
	firstKept, _, _, found, err := p.OffsetForTimestamp(ctx, cutoff)
	if !found {
		firstKept = o.HighWatermark
	}
	return max(firstKept-o.Start, 0), err
}

// CountBeyond counts the records of the oldest segments that do not fit into a size, in both tiers.
func (p *Partition) CountBeyond(bytes int64) (int64, error) {
	log, _, _, err := p.reading()
	if err != nil {
		return 0, err
	}
	all := tierLayout{log: log.State(), tiers: p.Tier().State()}.bothTiers(nil)
	left := bytesOf(all)
	firstKept := all.Start
	for _, seg := range all.Segments {
		if left <= bytes {
			break
		}
		left -= seg.Bytes
		firstKept = seg.LastOffset + 1
	}
	return max(firstKept-all.Start, 0), nil
}

// CountEvicted counts the records that are only in tiered storage.
func (p *Partition) CountEvicted() (int64, error) {
	if _, leading := p.Offsets(); !leading {
		return 0, ErrNotLeader
	}
	tiers := p.Tier().State()
	return tiers.Local - tiers.Start, nil
}
