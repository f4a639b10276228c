package partition

import (
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

const (
	// producerExpiry is Kafka's producer.id.expiration.ms.
	producerExpiry = 24 * time.Hour
	// maxProducers of a partition are remembered after its leader's upkeep. They are in
	// its manifest, with up to 300 bytes each.
	maxProducers = 100_000
	// activeStay is Kafka's log.retention.check.interval.ms: for so long records that
	// come with timestamps beyond retention.ms can be read at least. Kafka looks
	// every five minutes only; the upkeep would have them gone at once.
	activeStay = 5 * time.Minute
	// compactionFirst is how long retention waits for a compaction. A node carries out
	// one at a time, and each may take hours.
	compactionFirst = 5 * time.Minute
)

// upkeep returns the entries that are due.
func (p *Partition) upkeep() (due [][]byte) {
	s, now, size := p.currentSettings(), p.cfg.Now(), p.segmentBytes()
	p.group.queueMu.Lock()
	p.refused.Expire(now)
	p.group.queueMu.Unlock()
	p.applyMu.Lock()
	if p.log == nil || p.broken != nil || p.state.refill != 0 {
		p.applyMu.Unlock()
		return nil
	}
	if size > 0 && size != p.state.segmentBytes {
		due = append(due, p.command(kindSegmentBytes, size))
	}
	before := max(now.Add(-producerExpiry).UnixMilli(), p.state.producers.Cutoff(maxProducers))
	if t := &p.state.transactions; p.state.producers.Idle(before, t.IsOpen) || len(t.Expirable(before, now.UnixMilli())) > 0 {
		due = append(due, p.command(kindExpire, before))
	}
	if base, ok := p.log.Active(); ok && p.state.active.old(s, now) {
		due = append(due, p.command(kindRoll, base))
	}
	log, st := p.log, p.log.State()
	pending := p.state.compactions.pending(st.Compacted.Seq)
	stable := p.state.transactions.LastStable(st.Start, st.Next)
	busy := len(pending) > 0
	waits := busy && !p.compactor.stuck.Load() && now.Before(time.UnixMilli(pending[0].Time).Add(compactionFirst))
	held := p.compactor.heldLocked(now)
	stays := p.state.active.stays(s, now)
	cutoff := p.state.graces.cutoff(now.UnixMilli())
	p.applyMu.Unlock()
	date(st.Segments, log, now)
	for i, seg := range st.Segments {
		if seg.DeleteHorizon > cutoff { // a compaction would not remove these tombstones yet
			st.Segments[i].DeleteHorizon = 0
		}
	}
	// Replicas compact at different times. If the log start rose between, they
	// would make different segments of the same records; a compaction that does
	// not get on must not keep a full disk from getting space, though.
	if start := retain(st, s, now, stays); start > st.Start && !waits {
		due = append(due, p.command(kindLogStart, start))
	}
	if upTo, ok := planCompaction(st, stable, s, now, log.FirstTimestamp); ok && !busy && !held {
		k := kindCompact
		if p.cfg.allows(kindGracedCompact) {
			k = kindGracedCompact
		}
		due = append(due, p.command(k, upTo, s.DeleteRetention.Milliseconds()))
	}
	return due
}

// date gives segments whose records came without timestamps the time at which they were
// last written, as Kafka does. Replicas differ in it: it is for what the leader decides.
func date(segs []seglog.SegmentInfo, log *seglog.Log, now time.Time) {
	for i := range segs {
		if segs[i].MaxTimestamp >= 0 {
			continue
		}
		at, ok := log.WrittenAt(segs[i].Base)
		if !ok {
			at = now
		}
		segs[i].MaxTimestamp = at.UnixMilli()
	}
}

// retain applies retention.ms and retention.bytes to whole segments, oldest
// first, and returns the log start. The active segment goes only when all of it
// has expired, and not while it stays for being new.
func retain(st seglog.State, s Settings, now time.Time, stays bool) (start int64) {
	start = st.Start
	if !s.CleanupDelete {
		return start
	}
	var total int64
	for _, seg := range st.Segments {
		total += seg.Bytes
	}
	for i, seg := range st.Segments {
		active := i == len(st.Segments)-1
		expired := s.RetentionTime >= 0 && seg.MaxTimestamp < now.Add(-s.RetentionTime).UnixMilli()
		over := s.RetentionBytes >= 0 && total-seg.Bytes >= s.RetentionBytes && !active
		if !expired && !over || active && stays {
			return start
		}
		if active {
			return st.Next
		}
		start = st.Segments[i+1].Base
		total -= seg.Bytes
	}
	return start
}
