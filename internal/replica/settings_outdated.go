package replica

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A leader that has lost etcd would go on deleting by a retention that an operator has since raised. So
// nodes tell each other of the last configuration change, and one that has missed it deletes nothing. If
// etcd is down for all of them, nothing has changed, and retention continues.

// stallLimit is the longest pause between two comparisons after which settings are still trusted. After a
// longer one, the node gets as much time to hear what it has missed.
const stallLimit = 3 * time.Second

// A comparison has the times of the last call of CompareSettings, and of the last one after a stall.
type comparison struct{ at, resumed time.Time }

// overdue also reads the wall clock, because the monotonic one stops while a machine is suspended.
func (c *comparison) overdue() bool {
	return max(time.Since(c.at), time.Since(c.at.Round(0))) > stallLimit
}

type settingsAge struct {
	view     *cluster.View // that changed is about
	changed  cluster.Stamp
	heard    cluster.Stamp // the newest from any peer since the node last read all of etcd
	outdated atomic.Bool
	flips    atomic.Int64 // of outdated
	compared atomic.Pointer[comparison]
}

// stalled reports whether the process has just been paused.
func (a *settingsAge) stalled() bool {
	last := a.compared.Load()
	return last != nil && (last.overdue() || last.at.Sub(last.resumed) < stallLimit)
}

// CompareSettings takes the newest configuration change that a peer knows, and returns this node's.
// isolated says that the node hears neither etcd nor its peers: it may lead again before it learns what it
// has missed. One goroutine calls it every second.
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
	next := comparison{at: time.Now()}
	if last := a.compared.Load(); last != nil {
		if next.resumed = last.resumed; last.overdue() {
			next.resumed = next.at
		}
	}
	a.compared.Store(&next)
	var held error
	if a.stalled() {
		held = errors.New("the process is paused again and again, or its clock keeps jumping")
	} else if isolated || v.Source == cluster.SourceDisk {
		held = errors.New("the node cannot confirm its settings without etcd")
	}
	jobs.Deletions.Note(r.board, nil, held)
	return a.changed, missed
}

// lacksSettings reports whether etcd may have settings that keep more than those in a view.
func (r *Manager) lacksSettings(v *cluster.View) bool {
	unreadable := func(node int32) bool {
		_, hasValid := v.Configs[node]
		return len(v.Broken) > 0 && !hasValid && v.Broken[cluster.Keys{}.BrokerConfig(node)] != ""
	}
	return v.Source == cluster.SourceDisk || r.settingsAge.outdated.Load() ||
		v.Level.Level >= featurelevel.Evidence && (unreadable(0) || unreadable(r.self))
}

// SettingCurrent reports whether anything may expire by a broker configuration.
func (r *Manager) SettingCurrent(name string) bool {
	v := r.view()
	invalid := v.Level.Level >= featurelevel.Evidence && r.Configs(v).Ignores(name)
	return v.Source == cluster.SourceEtcd && !invalid && !r.lacksSettings(v) && !r.settingsAge.stalled()
}

var delayCompaction = config.NamesOf(config.TopicRows(func(d *config.Def) bool {
	return slices.ContainsFunc(d.Risks, func(r config.Risk) bool { return r.If == config.Compacted && !r.Sooner })
}))

// compactionInvalid reports whether a setting that delays a topic's compaction has an invalid value.
func (r *Manager) compactionInvalid(v *cluster.View, t cluster.Topic) bool {
	return v.Level.Level >= featurelevel.Evidence && slices.ContainsFunc(delayCompaction, func(name string) bool {
		if value, own := t.Config[name]; own {
			d, _ := config.Topic(name)
			return d.Check(value) != nil
		}
		return r.Configs(v).IgnoresDefault(name)
	})
}
