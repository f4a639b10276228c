package mirror

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/jobs"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/replica"
)

const (
	// healthGrace hides a restart or an election at the source.
	healthGrace = 30 * time.Second
	// healthMaxLag applies once a partition's first copy is complete.
	healthMaxLag = 5 * time.Minute
	// orphanScan is the interval between searches of all partitions, which are a large part of an idle node's work.
	orphanScan = 10 * time.Second
	// These keep the report small that a node sends to each peer every second.
	maxProblemsPerKind, maxProblemPartitions, maxProblemDetail = 5, 10, 400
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

	failing   map[failingPart]time.Time // since when
	noOrphans time.Time                 // when a search last found none
}

// failingPart is a partition with unknown lag or, without one, a mirror whose source fails or whose loss is stuck.
type failingPart struct {
	mirror string
	cluster.TopicPartition
	loss bool
}

// Problems does not block. It must be called regularly, because it measures how long failures last.
func (h *HealthCheck) Problems(now time.Time, v *cluster.View, local []*replica.LocalPartition) []health.MirrorProblem {
	r := healthRound{now: now, before: h.failing, failing: map[failingPart]time.Time{}, problems: map[[2]string]health.MirrorProblem{}}
	for _, name := range h.Copies.Mirrors() {
		partitions := h.Copies.Partitions(name)
		slices.SortFunc(partitions, func(a, b report.Partition) int { // so that the examples stay the same
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		for _, p := range partitions {
			r.checkPartition(name, p)
		}
	}
	for _, m := range h.Latest() {
		r.checkMirror(m)
	}
	if others := len(r.problems); now.Sub(h.noOrphans).Abs() >= orphanScan {
		for _, p := range local {
			r.checkOrphan(v, p)
		}
		if len(r.problems) == others {
			h.noOrphans = now
		}
	}
	h.failing = r.failing
	return r.result()
}

// healthRound is one call of Problems.
type healthRound struct {
	now             time.Time
	before, failing map[failingPart]time.Time
	problems        map[[2]string]health.MirrorProblem // by kind and subject
}

func (r *healthRound) checkPartition(mirror string, p report.Partition) {
	tp := cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition}
	switch {
	case p.State == report.Promoted, p.State == report.Sealed:
		return
	case p.State == report.Paused:
	case p.State == report.Halted:
		r.add(health.MirrorProblem{Why: health.MirrorHalted, Subject: mirror, Detail: p.Reason}, tp)
	case p.Lag == nil:
		if seconds, overdue := r.fails(failingPart{mirror: mirror, TopicPartition: tp}); overdue {
			reason := cmp.Or(p.Reason, "the source has not responded")
			r.add(health.MirrorProblem{Why: health.MirrorStalled, Subject: mirror, Detail: reason, Seconds: seconds}, tp)
		}
	case p.Synced && *p.LagSeconds > healthMaxLag.Seconds():
		r.add(health.MirrorProblem{Why: health.MirrorLagging, Subject: mirror, Offsets: *p.Lag, Seconds: int64(*p.LagSeconds)}, tp)
	}
	if p.Missed > 0 {
		r.add(health.MirrorProblem{Why: health.MirrorMissed, Subject: mirror, Offsets: p.Missed}, tp)
	}
}

func (r *healthRound) checkMirror(m report.Mirror) {
	if m.Late > 0 {
		r.add(health.MirrorProblem{Why: health.MirrorLate, Subject: m.Name, Offsets: m.Late})
	}
	sourceError, others := controllerErrors(m)
	if sourceError != "" {
		if seconds, overdue := r.fails(failingPart{mirror: m.Name}); overdue {
			r.add(health.MirrorProblem{Why: health.MirrorUnreachable, Subject: m.Name, Detail: sourceError, Seconds: seconds})
		}
	}
	if len(others) > 0 {
		detail := others[0].Message
		if subject := others[0].Subject; subject != "" {
			detail = subject + ": " + detail
		}
		r.add(health.MirrorProblem{Why: health.MirrorIncomplete, Subject: m.Name, Detail: detail})
	}
	// Leaders report their partitions, which works without a controller.
	stuck := slices.IndexFunc(m.Loss, func(e report.Lost) bool { return e.Stuck && (e.Kind != report.LostUnknown || len(e.Topics) == 0) })
	if stuck >= 0 {
		if seconds, overdue := r.fails(failingPart{mirror: m.Name, loss: true}); overdue && sourceError == "" && len(others) == 0 {
			r.add(health.MirrorProblem{Why: health.MirrorIncomplete, Subject: m.Name, Detail: m.Loss[stuck].Message, Seconds: seconds})
		}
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
	if t, generation := v.Topics.Get(p.Topic), p.Partition.Mirror().Generation(); t.ID == p.ID.TopicID && generation > t.Mirror.Generation {
		r.add(health.MirrorAhead(p.Topic, generation), cluster.TopicPartition{Topic: p.Topic, Partition: p.ID.Index})
	} else if t.ID == p.ID.TopicID && t.Mirror.Name == "" && t.Mirror.State != cluster.TopicPromoted {
		r.add(health.MirrorProblem{Why: health.MirrorOrphaned, Subject: p.Topic}, cluster.TopicPartition{Topic: p.Topic, Partition: p.ID.Index})
	}
}

// fails records that a part is failing, and returns for how long it has.
func (r *healthRound) fails(part failingPart) (seconds int64, overdue bool) {
	r.failing[part] = cmp.Or(r.before[part], r.now)
	age := r.now.Sub(r.failing[part])
	return int64(age.Seconds()), age >= healthGrace
}

func (r *healthRound) add(p health.MirrorProblem, partitions ...cluster.TopicPartition) {
	key := [2]string{p.Why, p.Subject}
	sum := r.problems[key].Add(p)
	for _, tp := range partitions {
		if len(sum.Partitions) < maxProblemPartitions {
			sum.Partitions = append(sum.Partitions, tp.String())
		} else {
			sum.More++
		}
	}
	r.problems[key] = sum
}

func (r *healthRound) result() (all []health.MirrorProblem) {
	ofKind := map[string]int{}
	for _, key := range slices.SortedFunc(maps.Keys(r.problems), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		p := r.problems[key]
		if ofKind[p.Why]++; ofKind[p.Why] <= maxProblemsPerKind {
			p.Detail = jobs.Shorten(p.Detail, maxProblemDetail)
			all = append(all, p)
		}
	}
	return all
}
