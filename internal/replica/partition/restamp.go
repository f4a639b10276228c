package partition

import (
	"time"

	"github.com/raftsman/raftsman/internal/model/share"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
)

// Producers and tombstones that were stamped while the cluster's time was ahead would expire late, so the
// leader stamps them again. It first waits for their whole lifetime, by its monotonic clock. Nothing
// expires early then, even if the present time is the wrong one.

// steadyTime follows for how long the time of day has not gone back in this term. Any stamp from the future
// is at least that old. It is not replicated, and applyMu guards it.
type steadyTime struct {
	epoch   int32
	newest  int64     // Unix ms of the last round of maintenance, or of a later entry
	since   time.Time // zero before the first round
	scanned bool      // the producers have no stamp from the future
}

// lasted is called by each round of maintenance.
func (s *steadyTime) lasted(epoch int32, now time.Time) time.Duration {
	if s.since.IsZero() || epoch != s.epoch || inFuture(s.newest, now) {
		*s = steadyTime{epoch: epoch, since: time.Now()}
	}
	s.newest = now.UnixMilli()
	return time.Since(s.since)
}

// restampsDueLocked reports whether kindRestamp and kindRestampCompact are due. It needs applyMu.
func (p *Partition) restampsDueLocked(s Settings, now time.Time) (producers, tombstones bool) {
	steady, st := p.steady.lasted(p.state.epoch, now), &p.state
	if steady >= max(s.producerLife(), txnstate.FinishedLife, share.DeletedLife) && !p.steady.scanned && p.cfg.allows(kindRestamp) {
		newest := max(st.transactions.NewestStamp(), st.shares.NewestStamp())
		for _, stamp := range st.producers.Newest {
			newest = max(newest, stamp)
		}
		producers = inFuture(newest, now)
		p.steady.scanned = !producers
	}
	return producers, s.CleanupCompact && steady >= s.DeleteRetention && inFuture(st.compactTime, now) && p.cfg.allows(kindRestampCompact)
}

func (p *Partition) applyRestamp(e entry) (*outcome, error) {
	to := max(e.arg[0], e.time)
	p.state.producers.Restamp(to)
	p.state.transactions.Restamp(to)
	p.state.shares.Restamp(to)
	return &outcome{}, nil
}
