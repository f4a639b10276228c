package replication

import (
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/storage/iosched"
)

const (
	// maxSpread is the longest that a round of snapshots may take in order to spare the volume.
	maxSpread = 30 * time.Second
	// spreadsPerAge is how many such rounds must fit into Config.WALMaxAge.
	spreadsPerAge = 32
)

// snapshotRound is the state of the snapshots that were due together. Later ones wait for all of them.
type snapshotRound struct {
	began  atomic.Pointer[time.Time] // nil between rounds
	urgent atomic.Int64              // calls of WantSnapshotNow that no finished round has served
}

var _ iosched.PatientSink = (*recordedSink)(nil)

// Patience implements iosched.PatientSink. It ends when somebody waits for the group, for the round, or for disk space.
func (s *recordedSink) Patience() time.Duration {
	g := s.snapshots.group
	if g == nil || g.awaited.Load() > 0 || g.life.Err() != nil || g.host.tight.Load() || g.host.round.urgent.Load() > 0 {
		return 0
	}
	limit := maxSpread
	if age := g.host.cfg.WALMaxAge; age > 0 {
		limit = min(limit, age/spreadsPerAge)
	}
	spent := time.Since(s.began)
	if round := g.host.round.began.Load(); round != nil {
		spent = max(spent, time.Since(*round))
	}
	return limit - spent
}

// snapshotInBackground takes a snapshot that may be spread over time. That fails if the state machine removes
// a partition meanwhile, so a second attempt is quick.
func (g *Group) snapshotInBackground() error {
	err := g.snapshot()
	if err != nil && !noSpace(err) {
		return g.Snapshot()
	}
	return err
}
