package mirror

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// syncTopics creates topics, adds partitions and copies settings and ACLs. A promotion waits for a round
// in which its topics need none of that.
func (r *round) syncTopics(ctx context.Context) {
	p := r.planner()
	r.plan, r.synced = p.plan(r.source), r.source
	r.accountForNamesakes(ctx)
	if len(r.plan.update) > 0 {
		r.update(ctx, p, r.plan.update)
	}
	if protected := r.syncACLs(ctx, r.plan.create); len(protected) > 0 {
		r.create(ctx, p, protected)
	}
}

// applyDefinition gives the topics a changed definition's settings without the source, so that a correction
// reaches them in a pause, and before a forced promotion.
func (r *round) applyDefinition(ctx context.Context) {
	if r.applied == r.mirror.ModRevision {
		return
	}
	p, failures := r.planner(), len(r.result.Findings)+len(r.result.Waiting)
	changed := slices.DeleteFunc(slices.Concat(p.topics(r.synced)), func(t source.Topic) bool {
		next, _ := p.settings(p.view.Topics.Get(t.Name), t)
		return maps.Equal(next, p.view.Topics.Get(t.Name).Config)
	})
	for i := range changed {
		changed[i].Partitions = 0 // they wait for the source
	}
	if len(changed) > 0 {
		r.update(ctx, p, changed)
	}
	if len(r.result.Findings)+len(r.result.Waiting) == failures {
		r.applied = r.mirror.ModRevision
	}
}

func (r *round) planner() planner {
	r.view = r.opts.Store.View()
	return r.plannerOf(r.view, r.name, r.mirror)
}

func (s *Service) plannerOf(v *cluster.View, name string, m cluster.Mirror) planner {
	return planner{v, name, m, s.opts.Replicas.Configs(v), sync.OnceValue(v.StoreAgreed)}
}

// create validates topics as a client's CreateTopics would, and writes them as the controller.
func (r *round) create(ctx context.Context, p planner, topics []source.Topic) {
	factor := cmp.Or(r.mirror.ReplicationFactor, r.opts.Broker.Defaults().ReplicationFactor)
	specs := make([]backend.CreateTopicSpec, len(topics))
	for i, t := range topics {
		settings, _ := p.settings(cluster.Topic{}, t)
		specs[i] = backend.CreateTopicSpec{Name: t.Name, Partitions: t.Partitions, ReplicationFactor: factor, Config: settings, ValidateOnly: true}
	}
	var valid []cluster.NewTopic
	for i, checked := range r.opts.Broker.CreateTopics(ctx, specs) {
		t := topics[i]
		if r.failed("topic-not-created", t.Name, checked.Err); checked.Err == nil {
			origin := cluster.TopicMirror{Name: r.name, ClusterID: r.source.ID, TopicID: t.ID, State: wantedState(r.mirror, t.Name)}
			valid = append(valid, cluster.NewTopic{
				Name: t.Name, Partitions: t.Partitions, ReplicationFactor: checked.ReplicationFactor, Provisional: checked.Provisional, Config: specs[i].Config,
				Mirror: p.remember(cluster.Topic{Mirror: origin}, t, specs[i].Config),
			})
		}
	}
	errs, rev := r.writer.CreateTopics(ctx, valid)
	for i, err := range errs {
		r.failed("topic-not-created", valid[i].Name, err)
	}
	r.wrote(ctx, rev)
}

func (r *round) update(ctx context.Context, p planner, topics []source.Topic) {
	room, names := p.view.Capacity().TakeUnplaced(p.view), make([]cluster.TopicName, len(topics))
	for i, t := range topics {
		local := p.view.Topics.Get(t.Name)
		if names[i] = (cluster.TopicName{Name: t.Name, ID: local.ID}); t.Partitions <= local.Partitions {
			continue
		}
		if err := room.Take(int(t.Partitions-local.Partitions), int(local.ReplicationFactor)); err != nil {
			r.failed("partitions-not-created", t.Name, err)
			topics[i].Partitions = local.Partitions // the settings still follow
		}
	}
	errs, rev := r.writer.EditTopics(ctx, names, func(i int, t *cluster.Topic) error {
		next, _ := p.settings(*t, topics[i])
		t.Mirror = p.remember(*t, topics[i], next)
		t.Config, t.TieringEpoch, t.Partitions = next, p.view.TieringEpoch(*t, next), max(t.Partitions, topics[i].Partitions)
		return p.brokers.CheckTopic(next)
	})
	for i, err := range errs {
		r.failed("topic-not-updated", names[i].Name, err)
	}
	r.wrote(ctx, rev)
}

// failed reports an error, unless it only shows that the view was old.
func (r *round) failed(code, topic string, err error) {
	if err != nil && !errors.Is(err, cluster.ErrConflict) && !errors.Is(err, cluster.ErrTopicUnknown) {
		r.report(finding(report.Error, code, topic, "%v", err))
	}
}
