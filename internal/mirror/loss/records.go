package loss

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// records adds up the losses of partitions, in one entry for each topic and cause.
type records struct {
	halted, unknown, behind, open report.Loss

	lasting bool // some entry is
}

func assessRecords(f Facts) *records {
	r := new(records)
	for p := range f.Partitions {
		if p.State != report.Promoted && !f.Promoted(p.Topic) {
			r.checkLag(p)
			r.checkState(p)
		}
	}
	return r
}

// checkLag falls back on the last known end of the source.
func (r *records) checkLag(p report.Partition) {
	e := report.Lost{Kind: report.LostRecords}
	if p.Lag != nil {
		e.Count = *p.Lag
	} else if p.SourceEnd != nil {
		e.Count = *p.SourceEnd - p.End
	}
	if p.LagSeconds != nil {
		e.Seconds = *p.LagSeconds
	}
	if e.Count > 0 {
		e.Lasting = p.State != report.Copying || !p.Synced || e.Seconds > briefSeconds
		r.add(&r.behind, p, e)
	}
}

func (r *records) checkState(p report.Partition) {
	if p.OpenTransactions > 0 {
		r.add(&r.open, p, report.Lost{Kind: report.LostTransactions, Count: int64(p.OpenTransactions),
			Message: "has an open transaction, which a forced promotion aborts: end it at the source, or wait for its timeout"})
	}
	list, e := &r.unknown, report.Lost{Kind: report.LostUnknown, Count: 1, Lasting: true}
	switch {
	case p.State == report.Halted:
		list, e.Stuck, e.Message = &r.halted, true, "is halted: "+p.Reason+"; raftsman mirror status shows the remedies"
	case p.State == report.Stalled:
		e.Stuck, e.Message = true, "is stalled: "+p.Reason
	case p.State != report.Copying:
		e.Message = "is " + string(p.State)
	case p.Lag == nil:
		e.Message = "has no known end at the source"
	case *p.Lag < 0:
		e.Message = fmt.Sprintf("ends at offset %d here and at %d at the source", p.End, p.End+*p.Lag)
	default:
		return
	}
	r.add(list, p, e)
}

// add counts a partition's loss into its topic's entry, which names the first of the worst partitions.
func (r *records) add(list *report.Loss, p report.Partition, e report.Lost) {
	if n := len(*list); n == 0 || (*list)[n-1].Topics[0] != p.Topic {
		*list = append(*list, report.Lost{Kind: e.Kind, Topics: []string{p.Topic}})
	}
	sum := &(*list)[len(*list)-1]
	if sum.Count == 0 || e.Stuck && !sum.Stuck {
		sum.Message = fmt.Sprintf("%s/%d %s", p.Topic, p.Partition, e.Message)
	}
	sum.Count, sum.Seconds = sum.Count+e.Count, max(sum.Seconds, e.Seconds)
	sum.Lasting, sum.Stuck, r.lasting = sum.Lasting || e.Lasting, sum.Stuck || e.Stuck, r.lasting || e.Lasting
}

func (r *records) loss() report.Loss {
	all := slices.Concat(r.halted, r.unknown, r.behind, r.open)
	for i, e := range all {
		if e.Kind == report.LostRecords {
			all[i].Message = fmt.Sprintf("topic %s lacks at least %d of the source's offsets", e.Topics[0], e.Count)
		} else if e.Count > 1 {
			all[i].Message += fmt.Sprintf(" (and %d more in this topic)", e.Count-1)
		}
	}
	return all
}
