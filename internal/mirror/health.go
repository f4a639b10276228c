package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/replica"
)

const (
	// healthMaxLag applies once a partition's first copy is complete.
	healthMaxLag = 5 * time.Minute
	// orphanScan is the interval between searches of all partitions, which are a large part of an idle node's work.
	orphanScan = 10 * time.Second
)

// LocalCopies is the part of copier.Copier that health and metrics read.
type LocalCopies interface {
	Mirrors() []string
	Partitions(mirror string) []report.Partition
	CopiedBytes(mirror string) int64
}

// HealthCheck finds the problems that a node has with mirrors. It is not safe for concurrent use.
type HealthCheck struct {
	Copies LocalCopies
	Latest func() []report.Mirror // Service.Latest

	noOrphans time.Time // when a search last found none
}

// Problems is for jobs.Board.Watch.
func (h *HealthCheck) Problems(v *cluster.View, local []*replica.LocalPartition) []jobs.Problem {
	var r healthRound
	for _, name := range h.Copies.Mirrors() {
		for _, p := range h.Copies.Partitions(name) {
			r.checkPartition(name, p)
		}
	}
	for _, m := range h.Latest() {
		r.checkMirror(m)
	}
	if others := len(r); time.Since(h.noOrphans) >= orphanScan {
		for _, p := range local {
			r.checkOrphan(v, p)
		}
		if len(r) == others {
			h.noOrphans = time.Now()
		}
	}
	return r
}

// healthRound is the result of one call of Problems.
type healthRound []jobs.Problem

func (r *healthRound) checkPartition(mirror string, p report.Partition) {
	add := func(k *jobs.Kind, cause string, offsets, seconds int64) {
		about := jobs.Partition(p.Topic, p.Partition)
		about.Mirror = mirror
		*r = append(*r, jobs.Problem{Kind: *k, Subjects: about, Cause: cause, Amount: offsets, Seconds: seconds})
	}
	switch {
	case p.State == report.Promoted, p.State == report.Sealed:
		return
	case p.State == report.Paused:
	case p.State == report.Halted:
		add(jobs.MirrorHalted, p.Reason, 0, 0)
		(*r)[len(*r)-1].Advice = p.Remedy
	case p.Lag == nil:
		add(jobs.MirrorStalled, cmp.Or(p.Reason, "the source has not responded"), 0, 0)
	case p.Synced && *p.LagSeconds > healthMaxLag.Seconds():
		add(jobs.MirrorLagging, "", *p.Lag, int64(*p.LagSeconds))
	}
	if p.Missed > 0 {
		add(jobs.MirrorMissed, "", p.Missed, 0)
	}
}

func (r *healthRound) checkMirror(m report.Mirror) {
	add := func(k *jobs.Kind, cause string, offsets int64) {
		*r = append(*r, jobs.Problem{Kind: *k, Subjects: jobs.Subjects{Mirror: m.Name}, Cause: cause, Amount: offsets})
	}
	if m.Late > 0 {
		add(jobs.MirrorLate, "", m.Late)
	}
	for _, g := range m.Groups {
		if g.LeftBehind {
			*r = append(*r, jobs.Problem{Kind: *jobs.MirrorLeftBehind, Subjects: jobs.Subjects{Mirror: m.Name, Group: g.Name}})
		}
	}
	sourceError, others := controllerErrors(m)
	if sourceError != "" {
		add(jobs.MirrorUnreachable, sourceError, 0)
	}
	if len(others) > 0 {
		detail := others[0].Message
		if subject := others[0].Subject; subject != "" {
			detail = subject + ": " + detail
		}
		add(jobs.MirrorIncomplete, detail, 0)
	}
	// Leaders report their partitions, which works without a controller.
	stuck := slices.IndexFunc(m.Loss, func(e report.Lost) bool { return e.Stuck && (e.Kind != report.LostUnknown || len(e.Topics) == 0) })
	if stuck >= 0 && sourceError == "" && len(others) == 0 {
		add(jobs.MirrorLossStuck, m.Loss[stuck].Message, 0)
	}
}

// controllerErrors returns nothing for a mirror that is not meant to copy: its source may be gone.
func controllerErrors(m report.Mirror) (sourceError string, others []report.Finding) {
	if m.State == string(report.Paused) || m.State == string(report.Promoted) {
		return "", nil
	}
	return m.SourceError, slices.DeleteFunc(slices.Clone(m.Findings), func(f report.Finding) bool { return f.Severity != report.Error })
}

// checkOrphan finds a partition that nothing will copy or promote, because its topic's key was replaced.
func (r *healthRound) checkOrphan(v *cluster.View, p *replica.LocalPartition) {
	if _, leading := p.Partition.Offsets(); !leading || !p.Partition.Mirror().Active() {
		return
	}
	about := jobs.Partition(p.Topic, p.ID.Index)
	about.Topic = p.Topic
	if t, generation := v.Topics.Get(p.Topic), p.Partition.Mirror().Generation(); t.ID == p.ID.TopicID && generation > t.Mirror.Generation {
		*r = append(*r, jobs.Problem{Kind: *jobs.MirrorAhead, Subjects: about, Cause: fmt.Sprintf("the log has generation %d", generation)})
	} else if t.ID == p.ID.TopicID && t.Mirror.Name == "" && t.Mirror.State != cluster.TopicPromoted {
		*r = append(*r, jobs.Problem{Kind: *jobs.MirrorOrphaned, Subjects: about})
	}
}
