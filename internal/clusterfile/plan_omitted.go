package clusterfile

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

// keepProtection adds to the wanted settings each protection that they leave out. Only a stated value lifts one.
func (p *planner) keepProtection(subject string, line int, have, want settings) settings {
	next := maps.Clone(want)
	for name, value := range config.Protections(have) {
		if _, stated := want[name]; !stated {
			next[name] = value
			p.Warnings.addf(line, "%s keeps %s=%s, which the file leaves out: to lift the protection, give it the value %t", subject, name, value, !config.Bool(value))
		}
	}
	return next
}

// weakenedByOmission reports whether jobs, dead letters or copies are at risk because settings are no longer listed.
func (p *planner) weakenedByOmission(before, after losses.State) bool {
	cluster := overlay(p.have.cluster.config, p.want.cluster.config)
	nothingUnset := losses.State{
		Brokers: p.have.brokers.With(config.DynamicDefaultBroker, cluster),
		Topics:  overlayEach(before.Topics, after.Topics),
		Groups:  overlayEach(before.Groups, after.Groups),
	}
	return slices.ContainsFunc(losses.Between(nothingUnset, after), func(l losses.Loss) bool {
		return l.Kind == losses.Jobs || l.Kind == losses.DeadLetters || l.Kind == losses.Copies
	})
}

func overlay(below, above settings) settings {
	all := settings{}
	maps.Copy(all, below)
	maps.Copy(all, above)
	return all
}

func overlayEach(below, above map[string]losses.Settings) map[string]losses.Settings {
	all := make(map[string]losses.Settings, len(below))
	for name, own := range below {
		all[name] = overlay(own, above[name])
	}
	return all
}
