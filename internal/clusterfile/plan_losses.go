package clusterfile

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/losses"
)

// planLosses compares the cluster with the result of the plan.
func (p *planner) planLosses() {
	before := losses.State{Brokers: p.have.brokers, Topics: topicSettings(p.have.topics), Groups: groupSettings(p.have.groups)}
	after := losses.State{Brokers: p.next, Topics: topicSettings(p.result.topics), Groups: groupSettings(p.result.groups)}
	for _, name := range append(slices.Collect(maps.Keys(after.Groups)), "") {
		before.Groups[name] = p.have.groups[name].config
	}
	before.Caller, before.ACLs, after.ACLs = p.have.caller, slices.Collect(maps.Keys(p.have.acls)), slices.Collect(maps.Keys(p.result.acls))
	for _, l := range losses.Between(before, after) {
		line := p.want.cluster.line
		switch t := p.want.topics[l.Name]; {
		case l.Kind == losses.Access:
			line = 0
		case l.Of == losses.Group && l.Name != "":
			line = p.want.groups[l.Name].line
		case l.Of == losses.Topic && (t.config != nil || l.Setting == config.ReplicationFactor):
			line = t.line
		}
		p.Losses.addf(line, "%s", l)
	}
	// The document's author sees the settings that it lists.
	maps.DeleteFunc(after.Topics, func(name string, _ losses.Settings) bool { return p.want.topics[name].config != nil })
	for _, text := range losses.Overrides(before.Brokers, after.Brokers, after.Topics) {
		p.Warnings.addf(p.want.cluster.line, "%s", text)
	}
}

func topicSettings(topics map[string]topic) map[string]losses.Settings {
	all := make(map[string]losses.Settings, len(topics))
	for name, t := range topics {
		all[name] = losses.Settings{config.ReplicationFactor: strconv.Itoa(cmp.Or(t.factor, 1))}
		maps.Copy(all[name], t.config)
	}
	return all
}

func groupSettings(groups map[string]configured) map[string]losses.Settings {
	all := make(map[string]losses.Settings, len(groups))
	for name, g := range groups {
		all[name] = g.config
	}
	return all
}
