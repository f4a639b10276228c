package replication

import (
	"sync"
	"time"
)

// lag is what a leader knows of when its followers last had all that it had.
// The regular scans (leader_maintenance.go) look at them.
type lag struct {
	mu    sync.Mutex
	term  uint64
	began time.Time // when the term was first looked at
	calm  time.Time // all followers had everything then
	marks map[uint64]*mark
}

// mark waits for a follower to have what the leader's log held at one time.
type mark struct {
	end     uint64 // of the leader's log, at
	at      time.Time
	reached time.Time // the follower had all that there was then
}

// silent is how long a follower may say nothing: raft's heartbeats come each
// tenth of HeartbeatTimeout or two.
func (h *Host) silent() time.Duration { return max(h.cfg.HeartbeatTimeout/2, 5*time.Second) }

// firstWord is how long a follower may say nothing to a new leader.
const firstWord = 2 * time.Second

// noteCalm notes that all followers know that all there is is committed.
func (l *lag) noteCalm(term uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.enterLocked(term, now)
	l.calm = now
}

// note looks at a follower that has what matches up to match, while the own log
// ends at end.
func (l *lag) note(term, follower, match, end uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.enterLocked(term, now)
	m := l.marks[follower]
	switch {
	case m == nil:
		m = &mark{end: end, at: now}
		l.marks[follower] = m
	case match >= m.end:
		m.reached, m.end, m.at = m.at, end, now
	}
	if match >= end {
		m.reached = now
	}
}

func (l *lag) enterLocked(term uint64, now time.Time) {
	if l.term != term || l.marks == nil {
		l.term, l.began, l.calm, l.marks = term, now, time.Time{}, make(map[uint64]*mark)
	}
}

// since is how long ago a follower had all that there was.
func (l *lag) since(term, follower uint64, now time.Time) (time.Duration, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term != term {
		return 0, false
	}
	last := l.calm
	if m := l.marks[follower]; m != nil && m.reached.After(last) {
		last = m.reached
	}
	return now.Sub(last), !last.IsZero()
}

// untold says that a follower has not shown anything yet in a term that is younger than
// that.
func (l *lag) untold(term, follower uint64, younger time.Duration, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.term != term {
		return true // it has only begun
	}
	m := l.marks[follower]
	return l.calm.IsZero() && (m == nil || m.reached.IsZero()) && now.Sub(l.began) <= younger
}

// noteProgress looks at replicas now, so that InSync need not wait for the next scan. A move needs that for the
// replica that it promotes, and again if it hands the leadership over.
func (g *Group) noteProgress(replicas []uint64) {
	for _, id := range replicas {
		if match, ok := g.answers(id); ok {
			g.lag.note(g.Status().Term, id, match, g.raft.LastIndex(), time.Now())
		}
	}
}

// InSync returns the voters that lately, not longer ago than lag, had all that
// the leader's log held then, and still answer. Only the leader knows; others
// return nil. A new leader has seen nothing of them yet: those that were in sync before,
// as heirs says, stay so until they have had that long to show it. heirs may be nil.
// Nothing from before the last restart of a voter's node counts.
func (g *Group) InSync(lag time.Duration, heirs func(replica uint64) bool) []uint64 {
	status := g.Status()
	if !status.Leading {
		return nil
	}
	now := time.Now()
	voters, _ := g.members()
	in := make([]uint64, 0, len(voters))
	for _, id := range voters {
		if id == g.replica {
			in = append(in, id)
			continue
		}
		node, known := g.host.cfg.Resolver.NodeOf(id)
		if !known || !g.host.net.Alive(node) {
			continue
		}
		uptime := now.Sub(g.host.net.Restarted(node))
		heir := heirs != nil && g.lag.untold(status.Term, id, min(lag, uptime), now) && heirs(id)
		_, contact, answered := g.trans.Progress(id)
		if (!answered || now.Sub(contact) > min(g.host.silent(), uptime)) && !(heir && g.lag.untold(status.Term, id, firstWord, now)) {
			continue
		}
		if behind, ok := g.lag.since(status.Term, id, now); heir || ok && behind <= min(lag, uptime) {
			in = append(in, id)
		}
	}
	return in
}
