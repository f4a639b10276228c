package replica

import (
	"context"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Follow is Reconcile for when nothing but the view has changed: the previous call was for the view last,
// it left nothing pending, and Rescan has not been called since. It skips what the change cannot affect.
func (r *Manager) Follow(ctx context.Context, last, v *cluster.View) (pending bool) {
	if v.Differs(last, cluster.Layout) || v.Differs(last, cluster.Reports) && !r.atRest(v) {
		return r.Reconcile(ctx, v)
	}
	if v.Differs(last, cluster.TopicSettings|cluster.Reports) {
		r.followShards()
	}
	return false
}

// atRest reports whether no split, merge, recovery or removal is under way here. Those depend on the
// other nodes' statuses.
func (r *Manager) atRest(v *cluster.View) bool {
	for _, g := range v.Shards {
		if g.Split != nil {
			return false
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.stepped && len(r.open) == len(r.onDisk) && len(r.copies.byDir) == 0 &&
		!slices.ContainsFunc(r.shards, func(s *shardReplica) bool { return !s.matchesView.Load() })
}

// followed is the view that partitions have their settings from. It is guarded by Manager.following.
type followed struct {
	view     *cluster.View
	largest  int32                                // see LargestBatch
	flips    int64                                // see settingsAge
	configs  [2]int64                             // revisions of the brokers' configurations
	settings map[string]*partition.SharedSettings // by topic, for those that have had partitions here
}

// shardChanges says which shards a new view may affect.
type shardChanges struct {
	shards map[int32]bool                 // those with an assignment that was changed or removed
	added  map[int32][]partition.Identity // new assignments, by shard
	topics []string                       // those that were created, deleted or replaced
}

func (c shardChanges) affect(s *shardReplica) bool {
	return c.shards[s.RaftGroup.Shard()] || slices.ContainsFunc(c.topics, func(topic string) bool { return s.topics[topic] })
}

// advance updates the topics' shared settings to a view, and returns what else has changed since the last call.
func (r *Manager) advance(v *cluster.View) shardChanges {
	old, changes := r.followed, shardChanges{shards: make(map[int32]bool), added: make(map[int32][]partition.Identity)}
	if old.view == nil {
		old.view = new(cluster.View)
	}
	r.base(v) // warns of invalid values, also on a node without partitions
	r.followed = followed{v, r.LargestBatch(v), r.settingsAge.flips.Load(), [2]int64{v.Configs[0].ModRevision, v.Configs[r.self].ModRevision}, old.settings}
	for topic := range v.Topics.ChangedSince(old.view.Topics) {
		if v.Topics.Get(topic).ID != old.view.Topics.Get(topic).ID {
			changes.topics = append(changes.topics, topic)
			delete(old.settings, topic) // its partitions must not get the settings of a new topic with its name
		} else if shared := old.settings[topic]; shared != nil {
			shared.Set(r.Settings(v, topic))
		}
	}
	if old.largest != r.followed.largest || old.flips != r.followed.flips || r.followed.configs != old.configs ||
		old.view.Source != v.Source ||
		old.view.TieredStorage.ID != v.TieredStorage.ID || old.view.Level.Level != v.Level.Level || !maps.Equal(old.view.Broken, v.Broken) {
		for topic, shared := range old.settings {
			shared.Set(r.Settings(v, topic))
		}
	}
	for tp := range v.Assignments.ChangedSince(old.view.Assignments) {
		a := v.Assignments.Get(tp)
		if was, existed := old.view.Assignments.Lookup(tp); existed {
			changes.shards[was.Shard], changes.shards[a.Shard] = true, true
		} else if old.view.Source != cluster.SourceNone && a.Shard != 0 {
			changes.added[a.Shard] = append(changes.added[a.Shard], identityOf(tp, a))
		} else {
			changes.shards[a.Shard] = true
		}
	}
	if v.Differs(old.view, cluster.Layout) {
		for id := range v.Deleted {
			if topic, _, stillThere := v.TopicByID(id); stillThere {
				changes.topics = append(changes.topics, topic)
			}
		}
	}
	return changes
}

// sharedSettings returns the settings of a topic that exists in the followed view.
func (r *Manager) sharedSettings(topic string) *partition.SharedSettings {
	f := &r.followed
	if f.settings == nil {
		f.settings = make(map[string]*partition.SharedSettings)
	}
	if f.settings[topic] == nil {
		f.settings[topic] = partition.NewSharedSettings(r.Settings(f.view, topic))
	}
	return f.settings[topic]
}

// shareSettings makes a partition follow its topic's settings. It returns false if the topic is unknown.
func (r *Manager) shareSettings(p *partition.Partition) bool {
	r.following.Lock()
	defer r.following.Unlock()
	if r.followed.view == nil {
		return false
	}
	t, known := r.followed.view.Topics.Lookup(p.Topic())
	if known && t.ID == p.Identity().TopicID {
		p.ShareSettings(r.sharedSettings(p.Topic()))
	} else if known { // another topic has its name, and must not expire its records
		p.SetSettings(r.Settings(r.followed.view, ""))
	}
	return known
}
