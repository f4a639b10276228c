package replication

import (
	"time"

	"github.com/raftsman/raftsman/internal/storage/iosched"
)

const (
	// maxSpread is the longest that a snapshot may take in order to spare the volume.
	maxSpread = 30 * time.Second
	// spreadsPerAge is how many such snapshots must fit into Config.WALMaxAge.
	spreadsPerAge = 32
)

var _ iosched.PatientSink = (*recordedSink)(nil)

// Patience implements iosched.PatientSink. It ends when somebody waits for the group, or for disk space.
func (s *recordedSink) Patience() time.Duration {
	g := s.snapshots.group
	if g == nil || g.awaited.Load() > 0 || g.life.Err() != nil || g.host.tight.Load() {
		return 0
	}
	limit := maxSpread
	if age := g.host.cfg.WALMaxAge; age > 0 {
		limit = min(limit, age/spreadsPerAge)
	}
	return limit - time.Since(s.began)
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
