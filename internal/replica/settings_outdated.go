package replica

import (
	"slices"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// A leader that has lost etcd would go on deleting by a retention that an operator has since raised. So
// nodes tell each other of the last configuration change, and one that has missed it deletes nothing. If
// etcd is down for all of them, nothing has changed, and retention continues.

type settingsAge struct {
	view     *cluster.View // that changed is about
	changed  cluster.Stamp
	heard    cluster.Stamp // the newest from any peer since the node last read all of etcd
	outdated atomic.Bool
	flips    atomic.Int64 // of outdated
}

// CompareSettings takes the newest configuration change that a peer knows, and returns this node's.
// isolated says that the node hears neither etcd nor its peers: it may lead again before it learns what it
// has missed. Only one goroutine may call it.
func (r *Manager) CompareSettings(peers cluster.Stamp, isolated bool) (own cluster.Stamp, missed bool) {
	a, v := &r.settingsAge, r.view()
	if a.view == nil || a.view.Loaded != v.Loaded || a.heard.Before(peers) {
		a.heard = peers
	}
	a.view, a.changed, missed = v, v.LastConfigChange(a.view, a.changed), v.Stamp().Before(a.heard)
	if outdated := missed || isolated; a.outdated.Swap(outdated) != outdated {
		a.flips.Add(1)
		r.rescan()
	}
	return a.changed, missed
}

// lacksSettings reports whether etcd may have settings that keep more than those in a view.
func (r *Manager) lacksSettings(v *cluster.View) bool {
	unreadable := func(node int32) bool {
		_, hasValid := v.Configs[node]
		return len(v.Broken) > 0 && !hasValid && v.Broken[cluster.Keys{}.BrokerConfig(node)] != ""
	}
	return r.settingsAge.outdated.Load() || unreadable(0) || unreadable(r.self)
}

// SettingsCurrent reports whether anything may expire by the brokers' configuration.
func (r *Manager) SettingsCurrent() bool {
	v := r.view()
	return v.Source == cluster.SourceEtcd && !r.lacksSettings(v)
}

// compactionInvalid reports whether a setting that delays a topic's compaction has an invalid value.
func (r *Manager) compactionInvalid(v *cluster.View, t cluster.Topic) bool {
	return v.Level.Level >= featurelevel.Evidence && slices.ContainsFunc([]string{"min.compaction.lag.ms", "delete.retention.ms"}, func(name string) bool {
		if value, own := t.Config[name]; own {
			d, _ := config.Topic(name)
			return d.Check(value) != nil
		}
		return r.Configs(v).IgnoresDefault(name)
	})
}
