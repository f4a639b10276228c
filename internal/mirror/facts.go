package mirror

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/loss"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// facts returns the input of loss.Assess. measure updates a leader's report with the ends that the controller has read.
func facts(v *cluster.View, m cluster.Mirror, local map[string][]report.Partition, r *loss.Reading, measure func(report.Partition) report.Partition) loss.Facts {
	f := loss.Facts{Reading: r, Paused: m.Paused}
	f.Partitions = func(yield func(report.Partition) bool) {
		for _, topic := range slices.Sorted(maps.Keys(local)) {
			for _, p := range local[topic] {
				if !yield(measure(p)) {
					return
				}
			}
		}
	}
	f.Promoted = func(topic string) bool { return local[topic] != nil && !v.Topics.Get(topic).Mirror.Active() }
	if m.Promote != nil {
		f.Promoting = m.Promote.Selects
	}
	return f
}

// statusLoss returns the loss for an otherwise complete status.
func statusLoss(v *cluster.View, status report.Mirror, local map[string][]report.Partition, o observation) report.Loss {
	m := v.Mirrors[status.Name]
	if m.Promoted || m.Sealing() {
		return report.Loss{}
	}
	f := facts(v, m, local, o.Reading, o.measure)
	if o.SourceError != "" {
		f.Fault = loss.SourceUnreadable
	} else if firstError(keyFindings(v, status.Name)) != nil {
		f.Fault = "the mirror's key in etcd is missing or invalid"
	}
	return loss.Assess(f)
}

// promotionLoss returns what the waiting promotion would lose. Only the ends that this round has read count.
func (r *round) promotionLoss(local map[string][]report.Partition) report.Loss {
	return loss.Assess(facts(r.view, r.mirror, local, r.reading(), func(p report.Partition) report.Partition {
		if end, known := r.result.Ends.Of(p.Topic, p.Partition); known && p.State == report.Copying {
			p.Lag = new(end - p.End)
		} else {
			p.Lag = nil
		}
		return p
	})).Where(func(e report.Lost) bool { return e.HoldsPromotion })
}

// reading returns what the round has found so far.
func (r *round) reading() *loss.Reading {
	read := &loss.Reading{Groups: r.behind, GroupsUnread: r.groupsUnread, Lags: r.lags}
	if !r.pausedAt.IsZero() {
		read.SinceResume = max(time.Since(r.pausedAt).Seconds(), 1)
	}
	for _, t := range slices.Concat(r.plan.create, r.plan.update, r.plan.unreadable) {
		read.Pending = append(read.Pending, t.Name)
	}
	read.Findings = slices.DeleteFunc(slices.Concat(r.plan.findings, r.result.Findings), func(f report.Finding) bool {
		return f.Severity == report.Note && f.Impact == "" || f.Code == topicExists && r.plan.accounted[f.Subject]
	})
	return read
}

// groupsBehind returns the groups that are behind. If some were not read, it keeps what was last known of them.
func groupsBehind(read []report.Group, unread bool, last []report.Group) []report.Group {
	all := slices.Clone(read)
	if unread {
		all = append(all, last...)
		slices.SortStableFunc(all, func(a, b report.Group) int { return cmp.Compare(a.Name, b.Name) })
		all = slices.CompactFunc(all, func(a, b report.Group) bool { return a.Name == b.Name })
	}
	return slices.DeleteFunc(all, func(g report.Group) bool { return !loss.Affected(g) })
}
