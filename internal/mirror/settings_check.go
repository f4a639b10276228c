package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/broker"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
)

// The checks in this file return a report.Refusal for a step that would lose what the source keeps.

// checkPromotion checks a request. What a waiting promotion has accepted stays accepted.
func (s *Service) checkPromotion(ctx context.Context, name string, p cluster.Promotion) error {
	v := s.opts.Store.View()
	waiting := v.Mirrors[name].Promote
	lost := s.promotionSettingsLoss(ctx, v, name, &p)
	if waiting != nil && v.Accepted(*waiting) {
		lost = lost.Where(func(e report.Lost) bool { return e.Protected || !e.Concerns(waiting.Selects) })
	}
	return lost.Check(p.Force, p.AcceptLoss)
}

// settingsPermit holds a promotion back whose loss was not known at its request, or that was put into etcd.
// A switch is checked before it begins, because from then on both clusters are read-only.
func (r *round) settingsPermit(ctx context.Context) bool {
	if r.mirror.Switching() {
		return true
	}
	p := r.mirror.Promote
	err := r.promotionSettingsLoss(ctx, r.view, r.name, p).Check(p.Force, r.view.Accepted(*p))
	if err != nil {
		r.wait("%v", err)
	}
	return err == nil
}

// promotionSettingsLoss returns a promotion's part of report.Mirror.SettingsLoss. If no entry could refuse it,
// no leader is asked, so that a failover does not wait for a node that is down.
func (s *Service) promotionSettingsLoss(ctx context.Context, v *cluster.View, name string, p *cluster.Promotion) report.Loss {
	m := v.Mirrors[name]
	copying := m.ID != "" && !m.Promoted && !m.Sealing()
	if !copying || m.Decided() {
		return nil
	}
	o := s.observe(ctx, v, name)
	if !slices.ContainsFunc(o.SettingsLoss, func(e settingLoss) bool { return e.Lasting || e.Cut != nil }) {
		return nil
	}
	var counting sync.WaitGroup // both parts may wait for a node that is down
	counting.Go(func() { s.countDeleted(ctx, v, o.SettingsLoss) })
	local := s.gather(ctx, v, name)
	counting.Wait()
	return weigh(o.SettingsLoss, local, o).Where(func(e report.Lost) bool { return e.Concerns(p.Selects) })
}

// countDeleted adds to the controller's entries what they would delete at once, and whether a topic is protected.
func (s *Service) countDeleted(ctx context.Context, v *cluster.View, found []settingLoss) {
	var cuts []broker.TopicCut
	for _, e := range found {
		for _, topic := range e.Topics {
			if e.Cut != nil {
				cuts = append(cuts, broker.TopicCut{Topic: topic, Cut: *e.Cut})
			}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	counts := s.opts.Broker.Counter.Count(ctx, cuts)
	for i := range found {
		e := &found[i]
		for _, topic := range e.Topics {
			var count losses.Count
			if e.Cut != nil {
				count = counts[broker.TopicCut{Topic: topic, Cut: *e.Cut}]
			}
			deletes := count != losses.Count{}
			losesRecords := deletes || e.Kind == report.LostRecords && !e.Past && !e.Sooner // see losses.Loss.Sooner; no correction undoes the past
			e.Records += count.Records
			e.Uncounted += count.Uncounted
			e.Protected = e.Protected || losesRecords && config.Protected(v.Topics.Get(topic).Config)
		}
	}
}

// checkOverrides checks what a changed definition does at once. Retention waits for the promotion, so it counts only
// once that has passed its own check.
func (s *Service) checkOverrides(ctx context.Context, name string, change func(*cluster.Mirror), acceptLoss bool) error {
	v := s.opts.Store.View()
	next := v.Mirrors[name]
	next.Config = maps.Clone(next.Config)
	change(&next)
	if maps.Equal(next.Config, v.Mirrors[name].Config) || next.Validate() != nil { // the store reports an invalid one
		return nil
	}
	lost := s.overridesLoss(ctx, v, name, next, activeTopics(v, name))
	lost = append(lost, s.unsetLoss(ctx, v, name, next)...)
	return lost.Check(false, acceptLoss)
}

// checkCreation checks what a new mirror's own settings would compact of the records that the source has.
func (s *Service) checkCreation(ctx context.Context, name string, m cluster.Mirror, acceptLoss bool) error {
	if !mayCompact(m.Config) {
		return nil
	}
	lost, err := s.creationLoss(ctx, name, m)
	if err != nil {
		message := "the mirror's own settings may compact the copies, and those of the source are unknown: " + explainTimeout(err, m).Error()
		lost = report.Loss{{Kind: report.LostUnknown, Message: message, Lasting: true}}
	}
	return lost.Check(false, acceptLoss)
}

func mayCompact(overrides map[string]string) bool {
	for name, value := range overrides {
		compacts := func(r config.Risk) bool { return r.Compacts() && r.When.Reaches(value) }
		if def, known := config.Topic(name); known && slices.ContainsFunc(def.Loses(), compacts) {
			return true
		}
	}
	return false
}

func (s *Service) creationLoss(ctx context.Context, name string, m cluster.Mirror) (report.Loss, error) {
	ctx, cancel := dial.WithTimeout(ctx, probeTimeout)
	defer cancel()
	client, err := s.connect(ctx, m)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	src, err := source.Describe(ctx, client, m)
	if err != nil {
		return nil, err
	}
	p := s.plannerOf(s.opts.Store.View(), name, m)
	topics := p.plan(src).create
	before := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}}
	after := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}}
	for _, t := range topics {
		before.Topics[t.Name] = settingsOf(t)
		after.Topics[t.Name], _ = p.settings(cluster.Topic{}, t)
	}
	ends := source.ListEnds(ctx, client, topics)
	var lost report.Loss
	for _, l := range losses.Between(before, after) {
		if !l.Compacts {
			continue
		}
		e := lostBy(l)
		e.Lasting = slices.ContainsFunc(ends[l.Name], func(end int64) bool { return end != 0 }) // an unknown one is -1
		e.Protected = l.Protected
		lost = append(lost, e)
	}
	return lost, nil
}

// unsetLoss returns the limits that would outlast their overrides, because the source's values are unknown. A
// promotion would take them for the source's, and so would not count what they delete.
func (s *Service) unsetLoss(ctx context.Context, v *cluster.View, name string, next cluster.Mirror) (lost report.Loss) {
	unsets := func(setting string) bool {
		_, stays := next.Config[setting]
		return !stays
	}
	now := v.Mirrors[name]
	if !slices.ContainsFunc(slices.Collect(maps.Keys(now.Config)), unsets) {
		return nil
	}
	found := s.observe(ctx, v, name).SettingsLoss
	if found == nil { // no controller responds
		found = s.plannerOf(v, name, now).settingsLoss(sourceSettings{})
	}
	var staying []settingLoss
	for _, e := range found {
		if slices.ContainsFunc(e.Overrides, unsets) {
			e.Cut = new(losses.AllRecords) // the promotion may come at any time
			staying = append(staying, e)
		}
	}
	s.countDeleted(ctx, v, staying)
	for _, e := range staying {
		e.Message = "--unset has no value to return to, so " + e.Message
		e.Lasting = e.Deletes()
		e.Records = 0 // none is deleted at once
		lost = append(lost, e.Lost)
	}
	return lost
}

// reverseLoss returns what a reverse mirror's own settings do to this cluster's topics.
func (s *Service) reverseLoss(ctx context.Context, v *cluster.View, name string, def cluster.Mirror) report.Loss {
	sealable, _ := v.Sealable(name, def) // Seal returns its error
	var topics []string
	for _, t := range sealable {
		topics = append(topics, t.Name)
	}
	def.Promote = nil // as Seal leaves it
	lost := s.overridesLoss(ctx, v, name, def, topics)
	for i := range lost {
		lost[i].Message = "by the reverse mirror's settings (--reverse-config), the source's " + lost[i].Message
	}
	return lost
}

// overridesLoss returns what a definition's settings do to some topics without a further check.
func (s *Service) overridesLoss(ctx context.Context, v *cluster.View, name string, next cluster.Mirror, topics []string) report.Loss {
	p := s.plannerOf(v, name, next)
	before := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}}
	after := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}}
	for _, topic := range topics {
		here := v.Topics.Get(topic)
		before.Topics[topic] = here.Config
		after.Topics[topic], _ = p.settings(here, standIn(topic, here))
	}
	found := slices.DeleteFunc(losses.Between(before, after), func(l losses.Loss) bool {
		return !l.AtOnce() && !next.Promote.Selects(l.Name)
	})
	for i, l := range found {
		if l.Compacts { // records that are too young today go later, and no promotion asks first
			found[i].Cut = losses.AllRecords
		}
	}
	s.opts.Broker.CountLosses(ctx, found)
	var lost report.Loss
	for _, l := range found {
		count := l.Count
		l.Count = losses.Count{} // the refusal adds them up
		e := lostBy(l)
		e.Lasting = l.Deletes
		e.Protected = l.Protected
		e.Records = count.Records
		e.Uncounted = count.Uncounted
		lost = append(lost, e)
	}
	return lost
}

// checkFailback checks the step after which a former primary follows the deletions of the new one.
func (s *Service) checkFailback(ctx context.Context, v *cluster.View, m cluster.Mirror, acceptLoss bool) error {
	ctx, cancel := dial.WithTimeout(ctx, probeTimeout)
	defer cancel()
	client, err := s.connect(ctx, m)
	if err != nil {
		return err
	}
	defer client.Close()
	primary, err := source.Describe(ctx, client, m)
	if err != nil {
		return explainTimeout(err, m)
	}
	lost, err := s.failbackLoss(ctx, client, v, primary)
	if err != nil {
		return explainTimeout(err, m)
	}
	return lost.Check(false, acceptLoss)
}
