package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/loss"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// maxListed bounds the partitions of a topic in a short status, and the reasons that a promotion waits for.
const maxListed = 10

// An observation is the part of a mirror's status that only the controller knows.
type observation struct {
	SourceError  string           `json:"source_error,omitempty"`
	Waiting      []string         `json:"waiting,omitempty"`
	Groups       []report.Group   `json:"groups,omitempty"`
	GroupsRead   bool             `json:"groups_read,omitempty"`
	Findings     []report.Finding `json:"findings,omitempty"`
	Reading      *loss.Reading    `json:"reading,omitempty"`
	SettingsLoss []settingLoss    `json:"settings_loss"`
	LeftOut      report.LeftOut   `json:"left_out"`
	// Ends are the last known ones of paused, promoting and promoted topics.
	Ends  source.Ends `json:"ends,omitempty"`
	Fresh bool        `json:"fresh,omitempty"` // the source has just reported Ends

	Rate *float64 `json:"rate,omitempty"` // offsets copied per second
	Gain float64  `json:"gain,omitempty"` // by how much the lag falls per second

	Copied copiedEnds `json:"copied,omitempty"` // the response to request.Copies
	Starts logStarts  `json:"starts,omitempty"` // and to request.Starts
}

// measure adds the source's end to the report of a partition whose leader does not fetch.
func (o observation) measure(p report.Partition) report.Partition {
	if end, known := o.Ends.Of(p.Topic, p.Partition); known && (p.State == report.Paused || p.State == report.Promoted) && end >= p.End {
		if p.SourceEnd = new(end); o.Fresh && p.State == report.Paused {
			p.Lag = new(end - p.End)
		}
	}
	return p
}

func finding(severity report.Severity, code, subject, format string, args ...any) report.Finding {
	return report.Finding{Severity: severity, Code: code, Subject: subject, Message: fmt.Sprintf(format, args...)}
}

// List returns the short status of all mirrors, sorted by name.
func (s *Service) List(ctx context.Context) ([]report.Mirror, error) {
	v, all := s.opts.Store.View(), []report.Mirror{}
	for _, name := range s.names(v) {
		all = append(all, describe(v, name, s.gather(ctx, v, name), s.observe(ctx, v, name), false))
	}
	return all, ctx.Err()
}

// Status asks all nodes about a mirror. It needs neither etcd nor the controller.
func (s *Service) Status(ctx context.Context, name string, partitions bool) (report.Mirror, error) {
	v := s.opts.Store.View()
	if slices.Contains(s.names(v), name) {
		var local map[string][]report.Partition
		var gathering sync.WaitGroup // both parts may wait for a node that is down
		gathering.Go(func() { local = s.gather(ctx, v, name) })
		o := s.observe(ctx, v, name)
		if m := v.Mirrors[name]; !m.Switching() && !m.Decided() { // clients wait, and nothing can be refused any more
			s.countDeleted(ctx, v, o.SettingsLoss)
		}
		gathering.Wait()
		return describe(v, name, local, o, partitions), ctx.Err()
	}
	if why, _ := v.MirrorFlaw(name); why != "" {
		return report.Mirror{}, fmt.Errorf("%w %s: its key in etcd is not valid: %s", cluster.ErrMirrorUnknown, name, why)
	}
	return report.Mirror{}, fmt.Errorf("%w %s", cluster.ErrMirrorUnknown, name)
}

// Latest returns a recent result of List on the controller, and nil elsewhere. It does not block, and
// the caller must not change the result.
func (s *Service) Latest() []report.Mirror {
	t := s.term.Load()
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.latest
}

// names lists the mirrors, including those that have lost their key but have unpromoted topics.
func (s *Service) names(v *cluster.View) []string {
	if v.MirrorLevel() != nil {
		return nil
	}
	names := slices.Collect(maps.Keys(v.Mirrors))
	for _, name := range s.opts.Copier.Mirrors() {
		if _, known := v.Mirrors[name]; !known && len(activeTopics(v, name)) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// activeTopics returns the sorted names of a mirror's unpromoted topics.
func activeTopics(v *cluster.View, mirror string) []string {
	return slices.DeleteFunc(v.MirrorTopics(mirror), func(name string) bool { return !v.Topics.Get(name).Mirror.Active() })
}

// describe builds a mirror's status.
func describe(v *cluster.View, name string, local map[string][]report.Partition, o observation, partitions bool) report.Mirror {
	m := v.Mirrors[name]
	if m.Sealing() || m.Dormant() { // it does not use its source
		o.SourceError = ""
	}
	r := report.Mirror{
		Name: name, From: append([]string{}, m.From...), Patterns: append([]string{}, m.Topics...), Exclude: m.Exclude, Credentials: m.Credentials, ClusterID: m.ClusterID,
		Switch:      report.Switch{ID: m.Switch.ID, State: string(m.Switch.State), Ends: m.Switch.Ends, Peer: m.Switch.Peer},
		SourceError: o.SourceError, Summary: emptySummary(), OffsetsPerSecond: o.Rate, GroupsUnknown: !o.GroupsRead,
		Topics: []report.Topic{}, Groups: append([]report.Group{}, o.Groups...), Findings: append(keyFindings(v, name), o.Findings...),
	}
	for _, topic := range slices.Sorted(maps.Keys(local)) {
		t := describeTopic(topic, v.Topics.Get(topic).Mirror, local[topic], o, partitions)
		if m.Dormant() { // the source follows this cluster, and reports what has diverged
			t.Late = 0
		}
		if t.Late > 0 {
			r.Findings = append(r.Findings, finding(report.Warning, "late-records", topic,
				"the source has records that were not copied before the promotion (offsets: %d): stop its producers, and produce those records again here", t.Late))
		}
		r.Topics = append(r.Topics, t)
		add(&r.Summary, t.Summary)
	}
	switch {
	case m.Promoted:
		r.State = "promoted"
	case m.Promote != nil:
		r.State, r.Waiting = "promoting", o.Waiting
	case m.Sealing():
		r.State, r.Waiting = "sealed", o.Waiting
	case m.Paused || m.ID == "":
		r.State = "paused"
	default:
		r.State = "running"
	}
	switch {
	case len(local) == 0 && !m.Promoted: // nothing has measured it
		r.Lag, r.LastKnownLag, r.LagSeconds = nil, nil, nil
	case r.Lag == nil:
	case *r.Lag == 0:
		r.SecondsLeft = new(0.0)
	case o.Gain > 0 && !m.Paused:
		r.SecondsLeft = new(float64(*r.Lag) / o.Gain)
	}
	if r.Loss, r.SettingsLoss = statusLoss(v, r, local, o), weigh(o.SettingsLoss, local, o); m.Promoted || m.Sealing() {
		r.SettingsLoss = report.Loss{}
	} else {
		r.LeftOut = o.LeftOut
	}
	return r
}

func keyFindings(v *cluster.View, name string) []report.Finding {
	m, found := v.Mirrors[name], []report.Finding{}
	switch why, pending := v.MirrorFlaw(name); {
	case pending:
	case why != "":
		return append(found, finding(report.Error, "key-invalid", "", "the mirror's key in etcd is invalid, so new topics, settings and promotions wait until it is put again: %s", why))
	case m.ID == "":
		return append(found, finding(report.Error, "key-missing", "",
			`the mirror's key in etcd is missing: create the mirror again, or put {"mirror":{"state":"promoted"}} on its topics' keys`))
	case m.Refused != "":
		return append(found, finding(report.Warning, "put-refused", "", "the last put of the mirror's key had no effect: %s", m.Refused))
	}
	return found
}

func describeTopic(name string, m cluster.TopicMirror, local []report.Partition, o observation, partitions bool) report.Topic {
	t := report.Topic{Name: name, State: string(m.State), Summary: emptySummary()}
	for _, p := range local {
		p.Topic = name
		p.Refusing = p.Refusing && (m.State == cluster.TopicPromoting || m.State == cluster.TopicPromoted)
		p = o.measure(p)
		t.States[p.State]++
		add(&t.Summary, summarize(p))
		if partitions || len(t.Partitions) < maxListed && (p.Reason != "" || p.Missed > 0 || p.AbortedTransactions > 0) {
			t.Partitions = append(t.Partitions, p)
		} else if p.State == report.Halted && t.States[p.State] == 1 { // stalled partitions must not hide it
			t.Partitions = append(t.Partitions, p)
		}
	}
	if ends := o.Ends[name]; !m.Active() && len(ends) > len(local) { // partitions that the source has added since
		for _, end := range ends[len(local):] {
			t.Late += max(end, 0)
		}
	}
	return t
}

func emptySummary() report.Summary {
	return report.Summary{States: map[report.State]int{}, Lag: new(int64), LastKnownLag: new(int64), LagSeconds: new(float64)}
}

func summarize(p report.Partition) report.Summary {
	s := report.Summary{Copied: p.End - p.Start, Lag: p.Lag, LastKnownLag: p.Lag, LagSeconds: p.LagSeconds, Missed: p.Missed, AbortedTransactions: p.AbortedTransactions}
	if p.Lag == nil && p.SourceEnd != nil {
		s.LastKnownLag = new(max(*p.SourceEnd-p.End, 0))
	}
	if p.Refusing {
		s.Refusing = 1
	}
	if p.State == report.Promoted {
		if s.Lag, s.LagSeconds = new(int64), new(float64); s.LastKnownLag != nil {
			s.Late = *s.LastKnownLag
		}
	}
	return s
}

// add counts a part into a total. An unknown figure makes the total's unknown.
func add(total *report.Summary, part report.Summary) {
	for state, n := range part.States {
		total.States[state] += n
	}
	total.Copied += part.Copied
	total.Missed += part.Missed
	total.Refusing += part.Refusing
	total.Late += part.Late
	total.AbortedTransactions += part.AbortedTransactions
	total.Lag, total.LastKnownLag = sum(total.Lag, part.Lag), sum(total.LastKnownLag, part.LastKnownLag)
	if part.LagSeconds == nil || total.LagSeconds != nil && *part.LagSeconds > *total.LagSeconds {
		total.LagSeconds = part.LagSeconds
	}
}

func sum(a, b *int64) *int64 {
	if a == nil || b == nil {
		return nil
	}
	return new(*a + *b)
}
