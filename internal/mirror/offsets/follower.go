package offsets

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// delayWarning is how long offsets wait for records before that is a finding.
const delayWarning = 5 * time.Minute

// A Follower copies the offsets of one mirror. It is not safe for concurrent use.
type Follower struct {
	deliver func(context.Context, message) map[string]outcome
	now     func() time.Time

	reached *snapshot // the latest whose records are copied
	// pending is kept until it is reached. Under constant lag, the latest snapshot never is.
	pending *snapshot

	settings  map[string]map[string]string // of the source's share groups
	listAfter time.Time                    // see configuredGroups
}

// NewFollower returns a Follower, which the caller keeps from round to round.
func (s *Service) NewFollower() *Follower { return &Follower{deliver: s.deliver, now: s.opts.Now} }

// Result is the outcome of a round.
type Result struct {
	Groups   []report.Group // by name
	Findings []report.Finding
	// Current says that the offsets that this round read are all stored, or need not be. While some
	// topics are being promoted, only their offsets count.
	Current bool
	// Unknown says why some groups could not be read, or is "".
	Unknown string
}

// Sync runs one round. local has the reports of the mirror's partitions.
func (f *Follower) Sync(ctx context.Context, client *kgo.Client, v *cluster.View, mirror string, local []report.Partition) (Result, error) {
	r := &round{name: mirror, view: v, local: make(map[partition]report.Partition, len(local))}
	for _, p := range local {
		r.local[partition{p.Topic, p.Partition}] = p
	}
	if err := r.read(ctx, client); err != nil {
		return Result{}, err
	}
	findings := f.checkShareGroups(ctx, client, r)
	result := f.store(ctx, r)
	result.Findings = append(result.Findings, findings...)
	return result, nil
}

func (f *Follower) store(ctx context.Context, r *round) Result {
	obstacle := f.advance(r)
	msg := message{Mirror: r.name, Complete: r.incomplete == nil, Halted: map[string]bool{}}
	for p := range r.halted {
		msg.Halted[p.topic] = true
	}
	for _, name := range slices.Sorted(maps.Keys(r.groups)) {
		msg.Commits = append(msg.Commits, f.commitOf(r, name))
	}
	outcomes, promoting := f.deliver(ctx, msg), r.promoting()
	result := Result{Current: r.incomplete == nil, Findings: r.findings()}
	for _, c := range msg.Commits {
		status, missing := r.status(c, outcomes, obstacle)
		result.Groups = append(result.Groups, status)
		if slices.ContainsFunc(missing, func(p partition) bool { return len(promoting) == 0 || promoting[p.topic] }) {
			result.Current = false
		}
	}
	if f.pending != nil && f.now().Sub(f.pending.taken) >= delayWarning {
		result.Findings = append(result.Findings, warning("offsets-delayed", fmt.Sprintf("group offsets have waited for more than %v: %s", delayWarning, obstacle)))
	}
	return result
}

// advance updates the snapshots, and says what the pending one waits for.
func (f *Follower) advance(r *round) (obstacle string) {
	if f.pending != nil && f.pending.advance(r, f.now()) {
		f.reached, f.pending = f.pending, nil
	}
	switch latest := newSnapshot(r, f.now()); {
	case len(r.groups) == 0 && r.incomplete != nil: // a failed listing must not discard what has waited
	case latest.advance(r, f.now()):
		f.reached, f.pending = latest, nil
	case f.pending == nil:
		f.pending = latest
	}
	if f.pending == nil {
		return ""
	}
	return f.pending.obstacle(r)
}

// commitOf has an entry for each running local partition in which the source has an offset now.
func (f *Follower) commitOf(r *round, name string) commit {
	c, offsets := commit{Group: []byte(name), Share: r.groups[name].share}, r.groups[name].offsets
	for _, p := range slices.SortedFunc(maps.Keys(offsets), partition.compare) {
		t := r.view.Topics.Get(p.topic)
		id, err := uuid.Parse(t.ID)
		if err != nil || p.index >= t.Partitions || r.halted[p] {
			continue
		}
		e := entry{Topic: p.topic, TopicID: id, Partition: p.index, Offset: unknown}
		if at, ok := f.reached.position(r, name, p); ok && r.local[p].State == report.Copying {
			if offsets[p].offset <= at.offset { // unchanged, or reset at the source
				at = offsets[p]
			}
			e.Offset, e.Metadata = min(at.offset, r.local[p].End), []byte(at.metadata)
		}
		c.Offsets = append(c.Offsets, e)
	}
	return c
}

// promoting returns the topics that are being promoted.
func (r *round) promoting() map[string]bool {
	topics := map[string]bool{}
	for name := range r.topicIDs {
		if r.view.Topics.Get(name).Mirror.State == cluster.TopicPromoting {
			topics[name] = true
		}
	}
	return topics
}
