package replication

import (
	"cmp"
	"maps"
	"time"
)

// report is what an orphan says of itself.
type report struct {
	term             uint64 // its raft's current one
	logTerm, logLast uint64 // of the last entry of its log; zeros if that takes no more
	at               time.Time
	node             int32 // that sent it; 0 for an own one
}

const (
	// An orphan reports each scanInterval at first, and less often later on.
	patientAfter  = 5 * time.Second
	patientReport = 500 * time.Millisecond
	// reportTTL: older reports do not count.
	reportTTL = 1500 * time.Millisecond

	// reportBatch is how many share a message: votes go the same way.
	reportBatch = 4096
)

// report sends each leaderless replica's report to the other replicas of its group, in few messages for
// each node. A lost message does no harm, because reports are repeated.
func (f *failover) report(orphans []*orphan, now time.Time) {
	byNode := make(map[int32]orphanReports)
	for _, o := range orphans {
		r := report{term: o.g.raft.CurrentTerm(), at: now}
		switch {
		case f.full:
		case o.g.yields():
			r.logLast = 1 // it counts as a voter, and is the last choice
		default:
			r.logTerm, r.logLast = o.g.votingEnd()
		}
		f.store(o.g.replica, o.g.replica, r)
		for replica, node := range f.audience(o.g, r, now) {
			list := byNode[node].append(orphanReport{to: replica, from: o.g.replica, term: r.term, logTerm: r.logTerm, logLast: r.logLast})
			if list.len() >= reportBatch {
				orphansNotice.Send(f.host.net, list, node)
				list = nil
			}
			byNode[node] = list
		}
	}
	for node, list := range byNode {
		if list.len() > 0 {
			orphansNotice.Send(f.host.net, list, node)
		}
	}
}

// handleReports receives the reports of a node's leaderless replicas. A leader here responds with a
// heartbeat. Any other replica stores the report for the next scan, which chooses a candidate.
func (f *failover) handleReports(node int32, list orphanReports) {
	now := time.Now()
	var stored, responded bool
	for i := range list.len() {
		r := list.at(i)
		g, here := f.host.Group(r.to)
		if !here {
			continue
		}
		if g.Status().Leading {
			g.answerOrphan(r.from, r.term)
			responded = true
			continue
		}
		g.noteIfFromLeader(r, now)
		f.store(r.to, r.from, report{term: r.term, logTerm: r.logTerm, logLast: r.logLast, at: now, node: node})
		stored = true
	}
	if responded {
		f.host.net.FlushBeats(node)
	}
	if stored {
		f.poke()
	}
}

// noteIfFromLeader notes when the replica that this one follows reports that it knows no leader. The
// report may be from just before its election, so it counts only after the pause doubt. An earlier note
// stays, unless the leader has made contact since.
func (g *Group) noteIfFromLeader(r orphanReport, now time.Time) {
	current := *g.leadership.Load()
	if current.leader != r.from || r.term < current.term {
		return
	}
	earlier := g.disowned.Load()
	alreadyNoted := earlier != nil && earlier.of == current && !earlier.at.Before(g.raft.LastContact())
	if !alreadyNoted {
		g.disowned.Store(&disowned{of: current, at: now, pause: doubt})
	}
}

func (f *failover) store(replica, from uint64, r report) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.reports[replica]
	if m == nil {
		m = make(map[uint64]report)
		f.reports[replica] = m
	}
	m[from] = r
}

// hasNewListener reports whether one more replica has reported to an orphan that has known no leader since
// it was opened. That replica was probably opened later, and has missed the orphan's reports.
func (f *failover) hasNewListener(o *orphan) bool {
	if o.lost.leader != 0 {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	before, others := o.heard, len(f.reports[o.g.replica])
	if _, own := f.reports[o.g.replica][o.g.replica]; own {
		others--
	}
	o.heard = max(before, others)
	return others > before
}

func (f *failover) forget(replica uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.reports, replica)
}

// forgetOutdated drops a new orphan's reports from the time of its lost leader, or of that one's
// election. Those logs have probably grown since, and two replicas that each believe that they have
// the longer one split the vote. A replica that still has no leader reports again.
func (f *failover) forgetOutdated(o *orphan) {
	heard := o.g.raft.LastContact()
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.reports[o.g.replica], func(_ uint64, r report) bool {
		return heard.Sub(r.at) > scanInterval || r.logTerm < o.lost.term && o.since.Sub(r.at) > scanInterval
	})
}

// prune drops reports that no longer count.
func (f *failover) prune(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for replica, m := range f.reports {
		maps.DeleteFunc(m, func(_ uint64, r report) bool { return now.Sub(r.at) > reportTTL })
		if len(m) == 0 {
			delete(f.reports, replica)
		}
	}
}

// choice is who shall stand.
type choice struct {
	replica uint64 // 0 while too few have reported
	newest  report // the chosen one's
	term    uint64 // the highest of those that reported
	count   int    // of voters that have reported
}

// choose returns the voter that shall stand once as many voters are orphans as
// an election needs votes. Reports of a term before the lost leader's are from
// before it led.
func choose(voters []uint64, reports map[uint64]report, lostTerm uint64, now time.Time) (c choice) {
	for _, id := range voters {
		r, ok := reports[id]
		if !ok || !r.counts(lostTerm, now) {
			continue
		}
		c.count++
		c.term = max(c.term, r.term)
		if c.replica == 0 || r.compare(c.newest) > 0 {
			c.replica, c.newest = id, r
		}
	}
	if c.count < len(voters)/2+1 {
		c.replica = 0
	}
	return c
}

// better counts the voters that come before one of them in the choice; 0 if that
// one has not reported itself.
func better(voters []uint64, reports map[uint64]report, own, lostTerm uint64, now time.Time) (n int) {
	mine, ok := reports[own]
	if !ok || !mine.counts(lostTerm, now) {
		return 0
	}
	passed, votes := false, false
	for _, id := range voters {
		if id == own {
			passed, votes = true, true
			continue
		}
		if r, ok := reports[id]; ok && r.counts(lostTerm, now) {
			if order := r.compare(mine); order > 0 || order == 0 && !passed {
				n++
			}
		}
	}
	if !votes {
		return 0
	}
	return n
}

// counts says whether a report is fresh, not from before the lost leader's term, and of
// a replica that takes entries.
func (r report) counts(lostTerm uint64, now time.Time) bool {
	return now.Sub(r.at) <= reportTTL && r.term >= lostTerm && r.logLast > 0
}

// compare is above 0 if the log is longer than another's.
func (r report) compare(other report) int {
	return cmp.Or(cmp.Compare(r.logTerm, other.logTerm), cmp.Compare(r.logLast, other.logLast))
}

func highestTerm(reports map[uint64]report, now time.Time) (term uint64) {
	for _, r := range reports {
		if now.Sub(r.at) <= reportTTL {
			term = max(term, r.term)
		}
	}
	return term
}
