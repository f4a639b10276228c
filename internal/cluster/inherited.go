package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// Nobody can refuse a put or a deletion of the brokers' defaults in etcd. So a protected topic's key remembers what
// the topic inherits, and the topic holds on to a remembered value while the default would keep less.

// Defaults has the values of losses.Retention that topics inherit, by node. Node 0 stands for all that are not listed.
type Defaults map[int32]losses.Settings

func (d Defaults) on(node int32) losses.Settings {
	if own, listed := d[node]; listed {
		return own
	}
	return d[0]
}

func (d Defaults) equal(other Defaults) bool {
	return maps.EqualFunc(d, other, maps.Equal[losses.Settings, losses.Settings])
}

// nodesOf returns 0 and the nodes that either lists, in ascending order.
func nodesOf(a, b Defaults) []int32 {
	nodes := []int32{0}
	nodes = slices.AppendSeq(nodes, maps.Keys(a))
	nodes = slices.AppendSeq(nodes, maps.Keys(b))
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (v *View) topicDefaults() Defaults {
	all := Defaults{0: v.inheritedOn(0)}
	for node := range v.Configs {
		if own := v.inheritedOn(node); !maps.Equal(own, all[0]) {
			all[node] = own
		}
	}
	return all
}

func (v *View) inheritedOn(node int32) losses.Settings {
	brokers := v.BrokerLayers(node)
	values := losses.Settings{}
	for _, name := range losses.Retention {
		entry, _ := brokers.Topic(nil, name)
		values[name] = entry.Value
	}
	return values
}

// BrokerLayers returns what is set in etcd for a node, and below that what is set for all nodes.
func (v *View) BrokerLayers(node int32) config.Brokers {
	return config.Brokers{
		{Source: config.DynamicBroker, Values: v.Configs[node].Config, Level: v.Level.Level},
		{Source: config.DynamicDefaultBroker, Values: v.Configs[0].Config, Level: v.Level.Level},
	}
}

// TopicConfig returns a topic's own settings, and the former defaults that it holds on to on a node. Callers must
// not change the result.
func (v *View) TopicConfig(t Topic, node int32) losses.Settings {
	if len(t.Inherited) == 0 {
		return t.Config
	}
	return overlay(t.held(node, v.inheritedOn(node)), t.Config)
}

// held returns the remembered values whose present defaults would delete records sooner.
func (t Topic) held(node int32, present losses.Settings) losses.Settings {
	held := losses.Settings{}
	remembered := validRetention(t.Inherited.on(node))
	before := overlay(present, remembered, t.Config)
	after := overlay(present, t.Config)
	if t.Mirror.Active() || maps.Equal(before, after) {
		return held
	}
	for range 2 { // a cleanup.policy that is held can make the other settings matter
		for _, l := range retentionLosses("", before, overlay(after, held)) {
			held[l.Setting] = l.From
		}
	}
	return held
}

// remembersDefaults is false for a mirror's copy, whose settings follow the source and are checked at its promotion.
func (t Topic) remembersDefaults() bool {
	return config.Protected(t.Config) && !t.Mirror.Active()
}

// remember brings a topic's Inherited up to date. If the protection has ended, what the topic held becomes its own.
func (d Defaults) remember(t Topic) Topic {
	if !t.remembersDefaults() && len(t.Inherited) == 0 {
		return t
	}
	next := Defaults{}
	allHeld := losses.Settings{}
	for _, node := range nodesOf(d, t.Inherited) {
		held := t.held(node, d.on(node))
		allHeld = overlay(held, allHeld)
		inherited := without(overlay(d.on(node), held), t.Config)
		if node == 0 || !maps.Equal(inherited, next[0]) {
			next[node] = inherited
		}
	}
	t.Inherited = next
	if !t.remembersDefaults() {
		t.Inherited = nil
		t.Config = overlay(allHeld, t.Config)
	}
	return t
}

// AwaitsInherited reports whether a protected topic's key does not remember its defaults yet, because it is new or an
// operator has written it. The view's defaults may be lower than those at that time. Before the feature level was
// raised, older nodes may have written the key, and it just takes the present defaults.
func (v *View) AwaitsInherited(t Topic) bool {
	writtenSinceUpgrade := v.Level.Level >= featurelevel.InheritedDefaults && t.ModRevision > v.Level.ModRevision
	return writtenSinceUpgrade && len(t.Inherited) == 0 && t.remembersDefaults()
}

// defaultsBefore reads the defaults as they were before the revision that protected a topic. If etcd has compacted
// that, they are unknown, and so have no limit of age or size.
func (f *Fenced) defaultsBefore(ctx context.Context, v *View, topic string, revision int64) (Defaults, error) {
	ctx, cancel := context.WithTimeout(ctx, f.s.opts.RequestTimeout)
	defer cancel()
	resp, err := f.s.opts.Client.Get(ctx, f.s.keys.base+string(kindBrokerConfig), clientv3.WithPrefix(), clientv3.WithRev(revision-1))
	if errors.Is(err, rpctypes.ErrCompacted) {
		f.s.opts.Logger.Warn("the defaults at the time of a topic's protection are unknown, so it inherits no retention", "topic", topic,
			"do", "lift the protection, set the topic's retention.ms and retention.bytes, and protect it again")
		return Defaults{0: overlay(v.inheritedOn(0), losses.Settings{"retention.ms": "-1", "retention.bytes": "-1"})}, nil
	}
	if err != nil {
		return nil, unavailable(err)
	}
	d := reload(f.s.keys, v, func(string, item, error) {})
	d.next.Level = v.Level
	for _, kv := range resp.Kvs {
		d.put(f.s.keys.relative(kv.Key), fromKV(kv))
	}
	return d.next.topicDefaults(), nil
}

// retentionLosses returns the losses of records if a topic's complete settings change.
func retentionLosses(topic string, from, to losses.Settings) []losses.Loss {
	before := losses.State{Topics: map[string]losses.Settings{topic: from}}
	after := losses.State{Topics: map[string]losses.Settings{topic: to}}
	return slices.DeleteFunc(losses.Between(before, after), func(l losses.Loss) bool { return l.Kind != losses.Records })
}

// validRetention leaves out what an operator may have mistyped in the key.
func validRetention(values losses.Settings) losses.Settings {
	valid := losses.Settings{}
	for _, name := range losses.Retention {
		def, _ := config.Topic(name)
		value, exists := values[name]
		if exists && def.Check(value) == nil {
			valid[name] = value
		}
	}
	return valid
}

// overlay returns a new map in which later layers replace earlier ones.
func overlay(layers ...losses.Settings) losses.Settings {
	all := losses.Settings{}
	for _, layer := range layers {
		maps.Copy(all, layer)
	}
	return all
}

func without(values, own losses.Settings) losses.Settings {
	rest := maps.Clone(values)
	for name := range own {
		delete(rest, name)
	}
	return rest
}

// ownConditions are those that commit adds: meta and the election's key.
const ownConditions = 2

// StoreInherited updates Topic.Inherited for as many topics as fit into a transaction, and returns its
// revision, or 0 if no topic needs that. Its errors are those of Apply.
func (f *Fenced) StoreInherited(ctx context.Context, v *View) (int64, error) {
	defaults := v.topicDefaults()
	limit := f.s.limits.current()
	var b batch
	for name, t := range v.Topics.All() {
		if v.Broken["topics/"+name] != "" {
			continue
		}
		next := t
		if v.AwaitsInherited(t) {
			former, err := f.defaultsBefore(ctx, v, name, t.ModRevision)
			if err != nil {
				return 0, err
			}
			next = former.remember(t)
		}
		next = defaults.remember(next)
		if next.Inherited.equal(t.Inherited) {
			continue
		}
		if err := b.put(f.s.keys.Topic(name), t.ModRevision, next); err != nil {
			return 0, err
		}
		if len(b.ops)+ownConditions >= limit.ops || b.bytes > limit.bytes {
			break
		}
	}
	if len(b.ops) == 0 {
		return 0, nil
	}
	rev, err := f.commit(ctx, b, 0)
	f.s.limits.shrink(limit, err) // for the next round
	return rev, err
}
