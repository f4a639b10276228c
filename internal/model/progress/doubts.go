package progress

import (
	"cmp"
	"fmt"
)

// doubt is why a partition does not show that its group keeps up. A later one is the better explanation.
type doubt int

const (
	noDoubt doubt = iota
	notMeasured
	noOffset
	rareCommits
	unreadDeleted
	impossibleOffset
	farBehind
)

func (p *partition) doubt() doubt {
	switch {
	case p.Missing:
		return noDoubt // the verdict is unknown already
	case p.impossible():
		return impossibleOffset
	case p.mayWait == unbounded && p.Age < maxWait, p.Searching:
		return notMeasured
	case p.mayWait >= maxWait && p.behind:
		return farBehind
	case p.mayWait >= maxWait:
		return rareCommits
	case p.Deleted:
		return unreadDeleted
	case p.Unproven:
		return noOffset
	}
	return noDoubt
}

// verifyKeepingUp withdraws that verdict unless every partition supports it. An impossible offset also replaces
// any other reason for an unknown verdict.
func (t *topic) verifyKeepingUp() {
	var worst *partition
	var why doubt
	for _, p := range t.partitions {
		d := p.doubt()
		if worst == nil || cmp.Or(cmp.Compare(d, why), cmp.Compare(worst.Partition, p.Partition)) > 0 {
			worst, why = p, d
		}
	}
	r := &t.report
	replaces := r.Verdict == KeepingUp || r.Verdict == Unknown && why == impossibleOffset
	if why == noDoubt || !replaces {
		return
	}
	where := fmt.Sprintf("%s/%d", r.Name, worst.Partition)
	switch why {
	case farBehind:
		r.blame(FallingBehind, worst, 0)
		r.Steady = true
	case impossibleOffset:
		r.withdraw("its offset in " + where + " is impossible")
	case unreadDeleted:
		r.withdraw("the records after its offset in " + where + " are gone, and it has not committed since")
	case rareCommits:
		r.withdraw("records have waited for minutes for its next commit in " + where)
	case noOffset:
		r.withdraw("it has no offset in " + where + ", so it has skipped the records there or not read them yet")
	default:
		r.withdraw(measuring)
	}
}

// judgeUnsubscribed is for a topic that none of the group's members reads. The application may have moved on, or
// the only members that read this topic have died.
func (t *topic) judgeUnsubscribed() {
	r := &t.report
	r.Abandoned = !t.active
	r.Suspect = false
	if t.active && r.Verdict == Stalled {
		r.withdraw("no member reads " + r.Name + " any more, and records wait there")
	}
}

func (r *Topic) withdraw(why string) {
	r.Verdict, r.Why = Unknown, why
	r.Partition, r.Member = nil, ""
	r.Seconds = 0
	r.Stalls = nil
	r.Blocked, r.Unassigned = false, false
}
