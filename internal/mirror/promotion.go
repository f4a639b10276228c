package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// stillFor is how long the source's ends must stand still before a promotion.
const stillFor = 10 * time.Second

// wantedState returns the state that an unpromoted topic should have.
func wantedState(m cluster.Mirror, topic string) cluster.MirrorTopicState {
	switch {
	case m.Promote == nil:
	case m.Decided() && m.Promote.Selects(topic):
		return cluster.TopicPromoted
	case m.Promote.Selects(topic), m.Promote.Next.Selects(topic):
		return cluster.TopicPromoting
	}
	return cluster.TopicMirrored
}

// settlePromotion takes the steps of a promotion, or of its cancellation, that need no source.
func (r *round) settlePromotion(ctx context.Context) {
	m := r.mirror
	if m.Promote != nil && m.Promote.Force && !m.Decided() {
		if r.settingsPermit(ctx) {
			r.logLoss()
			r.decide(ctx)
		}
		return
	}
	var topics []cluster.TopicName
	var states []cluster.MirrorTopicState
	var ahead map[string]int64
	if m.Decided() && !m.Sealing() && r.view.SwitchLevel() == nil {
		ctx, cancel := context.WithTimeout(ctx, time.Second) // producers wait
		ahead = aheadIn(r.view, r.gather(ctx, r.view, r.name))
		cancel()
	}
	opened := r.openedTopics()
	for _, name := range activeTopics(r.view, r.name) {
		t, state := r.view.Topics.Get(name), wantedState(m, name)
		if generation, is := opened[t.ID]; m.Promoted || is && generation >= t.Mirror.Generation { // etcd was restored from before the promotion
			state = cluster.TopicPromoted
		}
		if state != t.Mirror.State && (t.Mirror.State != cluster.TopicSealed || state == cluster.TopicPromoted) {
			topics, states = append(topics, cluster.TopicName{Name: name, ID: t.ID}), append(states, state)
		}
	}
	errs, rev := r.writer.EditTopics(ctx, topics, func(i int, t *cluster.Topic) error {
		if t.Mirror.State == cluster.TopicSealed && !m.Sealing() { // it has no counterpart
			t.Mirror = t.Mirror.Detached()
		}
		if t.Mirror.State = states[i]; m.Promote.Selects(topics[i].Name) {
			t.Mirror.Generation = max(t.Mirror.Generation, ahead[t.ID])
		}
		return nil
	})
	r.wrote(ctx, rev, errs...)
	if m.Decided() && !slices.ContainsFunc(activeTopics(r.view, r.name), m.Promote.Selects) {
		r.log.Info("promoted mirrored topics", "patterns", m.Promote.Topics, "forced", m.Promote.Force)
		if m.Promoted, m.Promote = len(m.Promote.Topics) == 0, m.Promote.Next; m.Promoted {
			m.Promote = nil
		}
		r.put(ctx, m)
	}
}

// logLoss records what a forced promotion loses, however it was requested.
func (r *round) logLoss() {
	for _, status := range r.Latest() {
		if lost := status.Loss.Where(func(e report.Lost) bool { return e.Concerns(r.mirror.Promote.Selects) }); status.Name == r.name && len(lost) > 0 {
			r.log.Warn("forcing a promotion with a loss", "loss", lost.Brief())
		}
	}
}

func (r *round) openedTopics() map[string]int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.opened
}

// aheadIn returns, by topic id, the generations that logs have and the metadata lacks, as after a restore of
// etcd. Such a log would ignore a promotion in the metadata's generation.
func aheadIn(v *cluster.View, local map[string][]report.Partition) map[string]int64 {
	ids := map[string]int64{}
	for name, partitions := range local {
		t := v.Topics.Get(name)
		for _, p := range partitions {
			if p.Generation > max(t.Mirror.Generation, ids[t.ID]) {
				ids[t.ID] = p.Generation
			}
		}
	}
	return ids
}

// openedIn returns the generations of the unpromoted topics that have a promoted partition, by id.
func openedIn(v *cluster.View, local map[string][]report.Partition) map[string]int64 {
	ids := map[string]int64{}
	for name, partitions := range local {
		if t := v.Topics.Get(name); t.Mirror.Active() && slices.ContainsFunc(partitions, func(p report.Partition) bool { return p.State == report.Promoted }) {
			ids[t.ID] = t.Mirror.Generation
		}
	}
	return ids
}

func (r *round) decide(ctx context.Context) {
	m := r.mirror
	m.Promote = new(*m.Promote)
	m.Promote.Decided = true
	r.put(ctx, m)
}

// wait holds a promotion back for this round.
func (r *round) wait(format string, args ...any) {
	if len(r.result.Waiting) < maxListed {
		r.result.Waiting = append(r.result.Waiting, fmt.Sprintf(format, args...))
	}
}

// promoteIfComplete decides the promotion if nothing would be lost.
func (r *round) promoteIfComplete(ctx context.Context, local map[string][]report.Partition) (err error) {
	maps.DeleteFunc(local, func(topic string, _ []report.Partition) bool {
		return !r.mirror.Promote.Selects(topic) || !r.view.Topics.Get(topic).Mirror.Active()
	})
	if !r.complete(local) || !r.settingsPermit(ctx) {
		return nil
	}
	// Copying the offsets takes time, in which the source may have got topics or records.
	if r.source, err = r.readSource(ctx); err != nil {
		return err
	}
	r.plan = r.planner().plan(r.source)
	r.accountForNamesakes(ctx)
	if r.result.Ends = r.listEnds(ctx); r.complete(local) {
		r.decide(ctx)
	}
	return nil
}

// complete reports whether the round has found nothing to wait for.
func (r *round) complete(selected map[string][]report.Partition) bool {
	ends := source.Ends{}
	for topic := range selected {
		ends[topic] = r.result.Ends[topic]
	}
	for _, reason := range r.promotionLoss(selected).Brief() {
		r.wait("%s", reason)
	}
	if r.mirror.Switching() {
		r.awaitSeal(selected)
	} else if r.still.observe(time.Now(), ends) < stillFor {
		if r.still.moved != "" {
			r.wait("the source must take no records for %v, and topic %s has changed: stop its producers", stillFor, r.still.moved)
		} else {
			r.wait("the source must take no records for %v", stillFor)
		}
	}
	return len(r.result.Waiting) == 0
}

// stillness measures for how long a source's ends have not changed.
type stillness struct {
	ends  source.Ends
	since time.Time
	moved string // a topic of the last change
}

func (s *stillness) observe(now time.Time, ends source.Ends) time.Duration {
	if s.since.IsZero() {
		s.ends, s.since = ends, now
	}
	for _, topic := range slices.Sorted(maps.Keys(ends)) {
		if !slices.Equal(ends[topic], s.ends[topic]) {
			*s = stillness{ends, now, topic}
		}
	}
	return now.Sub(s.since)
}
