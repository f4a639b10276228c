package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/losses"
)

// Nobody can refuse a put or a deletion of the brokers' defaults in etcd. So a protected topic's key remembers what
// the topic inherits. When a default would keep less, the remembered value becomes the topic's own. Replicas apply
// that rule to their view at once, and the controller stores the result.

// topicDefaults has the values of losses.Retention that topics inherit: first the cluster's, and then those of
// each node that has other ones.
type topicDefaults []losses.Settings

func (v *View) topicDefaults() topicDefaults {
	all := topicDefaults{v.inheritedOn(0)}
	for _, node := range slices.Sorted(maps.Keys(v.Configs)) {
		if own := v.inheritedOn(node); !maps.Equal(own, all[0]) {
			all = append(all, own)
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

// KeepInherited returns the topic with the settings that are in effect: if it is protected, it follows no default that
// would delete its records sooner.
func (v *View) KeepInherited(t Topic) Topic {
	if !t.remembersDefaults() {
		t.Inherited = nil
		return t
	}
	return v.topicDefaults().keep(t)
}

// remembersDefaults is false for a mirror's copy, whose settings follow the source and are checked at its promotion.
func (t Topic) remembersDefaults() bool {
	return config.Protected(t.Config) && !t.Mirror.Active()
}

func (d topicDefaults) keep(t Topic) Topic {
	if !t.remembersDefaults() || len(d) == 0 {
		t.Inherited = nil
		return t
	}
	if len(d) == 1 && maps.Equal(t.Inherited, without(d[0], t.Config)) {
		return t
	}
	earlier := append(topicDefaults{overlay(d[0], validRetention(t.Inherited))}, d...)
	own := maps.Clone(t.Config)
	for range 2 { // a cleanup.policy that is kept can make the other settings matter
		for _, from := range earlier {
			for _, to := range d {
				for _, l := range retentionLosses("", overlay(from, t.Config), overlay(to, own)) {
					_, decided := own[l.Setting]
					if !decided || l.Setting != "cleanup.policy" { // no policy keeps more than every other
						own[l.Setting] = l.From
					}
				}
			}
		}
	}
	t.Config = own
	t.Inherited = without(d[0], own)
	return t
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

func overlay(below, above losses.Settings) losses.Settings {
	all := maps.Clone(below)
	maps.Copy(all, above)
	return all
}

func without(values, own losses.Settings) losses.Settings {
	rest := maps.Clone(values)
	for name := range own {
		delete(rest, name)
	}
	return rest
}

// StoreInherited writes the result of KeepInherited for as many topics as fit into a transaction, and returns its
// revision, or 0 if no topic needs that. Its errors are those of Apply.
func (f *Fenced) StoreInherited(ctx context.Context, v *View) (int64, error) {
	defaults := v.topicDefaults()
	limit := f.s.limits.current()
	kept := map[string]losses.Settings{}
	var b batch
	for name, t := range v.Topics.All() {
		next := defaults.keep(t)
		stored := maps.Equal(next.Inherited, t.Inherited) && len(next.Config) == len(t.Config)
		if stored || v.Broken["topics/"+name] != "" {
			continue
		}
		if err := b.put(f.s.keys.Topic(name), t.ModRevision, next); err != nil {
			return 0, err
		}
		if added := without(next.Config, t.Config); len(added) > 0 {
			kept[name] = added
		}
		if len(b.ops)+ownConditions >= limit.ops || b.bytes > limit.bytes {
			break
		}
	}
	if len(b.ops) == 0 {
		return 0, nil
	}
	rev, err := f.commit(ctx, b, 0)
	if err != nil {
		f.s.limits.shrink(limit, err) // for the next round
		return 0, err
	}
	for name, added := range kept {
		f.s.opts.Logger.Warn("a protected topic does not follow a default that keeps less, and now has the former value as its own", "topic", name, "config", added)
	}
	return rev, nil
}

// ownConditions are those that commit adds: meta and the election's key.
const ownConditions = 2
