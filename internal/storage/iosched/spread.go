package iosched

import "time"

const (
	// Snapshots sync one file every maxSyncGap, or more often if time is short. Below minSyncGap those syncs
	// would fill a volume, and one sync of all files costs less.
	minSyncGap, maxSyncGap = 1500 * time.Microsecond, 5 * time.Millisecond
	// rushFor is how long snapshots join one that has run out of time, so that they share its sync.
	rushFor = time.Second
)

// Patience returns how much longer a snapshot may take. It does not block.
type Patience func() time.Duration

// A PatientSink is a raft.SnapshotSink whose snapshot may be spread over time.
type PatientSink interface {
	Patience() time.Duration
}

// spreads is the state that all calls of Spread share.
type spreads struct {
	files     int // still to be synced
	last      time.Time
	rushUntil time.Time
}

// Spread calls sync for each of a snapshot's files, evenly over the time that patience and the log allow. It
// stops early if that is too short, or if the foreground is idle. The caller then syncs the rest at once.
func (s *Scheduler) Spread(files int, patience Patience, sync func(i int) error) error {
	if s == nil {
		return nil
	}
	left := files
	s.addFiles(left)
	defer func() { s.addFiles(-left) }()
	for i := range files {
		turn, ok := s.nextSync(patience())
		if !ok {
			break
		}
		left--
		time.Sleep(time.Until(turn))
		if err := sync(i); err != nil {
			return err
		}
	}
	return nil
}

func (s *Scheduler) addFiles(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spreads.files += n
}

// nextSync reserves the time of one file's sync.
func (s *Scheduler) nextSync(patience time.Duration) (turn time.Time, ok bool) {
	s.mu.Lock()
	log, rate := s.log, s.logRate
	s.mu.Unlock()
	if rate == 0 || patience <= 0 {
		return turn, false
	}
	left := min(patience, timeFor(log.Slack(), rate)) // the log calls the scheduler with its lock held

	s.mu.Lock()
	defer s.mu.Unlock()
	now, all := time.Now(), &s.spreads
	if now.Before(all.rushUntil) {
		return turn, false
	}
	gap := left / time.Duration(all.files)
	if gap < minSyncGap {
		all.rushUntil = now.Add(rushFor)
		return turn, false
	}
	all.files--
	all.last = now.Add(max(all.last.Add(min(gap*3/4, maxSyncGap)).Sub(now), 0)) // a quarter is kept for delays
	return all.last, true
}
