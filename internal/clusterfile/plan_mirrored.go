package clusterfile

import (
	"maps"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

// leaveToMirror returns a topic's wanted settings, with the present values of those that its mirror maintains.
func (p *planner) leaveToMirror(name string, want settings) settings {
	hold, have := p.have.mirrored[name], p.have.topics[name].config
	next := maps.Clone(want)
	for _, setting := range hold.Settings {
		value, set := have[setting]
		if wanted, listed := want[setting]; listed && wanted != value {
			p.Warnings.addf(p.want.topics[name].line, "topic %s keeps %s=%s, which mirror %s maintains: change it at the source, or with raftsman mirror set",
				name, setting, config.Readable(setting, value), hold.Mirror)
		}
		if delete(next, setting); set {
			next[setting] = value
		}
	}
	return next
}

// mayCreate reports whether a missing topic is created. A local topic keeps a mirror from copying its namesake.
func (p *planner) mayCreate(name string) bool {
	mirror, line := p.have.mirrored[name].Mirror, p.want.topics[name].line
	switch {
	case mirror == "":
	case p.SkipMirrored:
		p.Warnings.addf(line, "topic %s is left to mirror %s, which has not copied it yet: repeat the command afterwards, or give --skip-mirrored=false for a local topic", name, mirror)
		return false
	default:
		p.addLoss(line, losses.Loss{Kind: losses.Copies, Of: losses.Topic, Name: name,
			Effect: "is created as a local topic, so mirror " + mirror + " cannot copy the source's topic of that name"})
	}
	return true
}
