package clusterfile

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/auth"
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

// checkOwnAccess refuses a plan that would take a permission from the caller before a change that needs it.
func (p *planner) checkOwnAccess() {
	c, acls := p.have.caller, maps.Clone(p.have.acls)
	if c == nil {
		return
	}
	first := auth.NewPolicy(nil, slices.Collect(maps.Keys(acls)), nil)
	policy := first
	for _, stage := range p.stages() {
		for _, change := range stage.changes() {
			if op, r := permissionFor(change); c.Granted(first, op, r) && !c.Granted(policy, op, r) && (op != auth.Create || !c.Granted(policy, op, auth.Cluster())) {
				p.refused.addf(0, "the file takes %s on %s from you (%s) before a change that needs it: allow it in the file, or apply the file as another user", op, r, c.Principal)
				return
			}
		}
		if b, ok := stage.(batches[auth.ACL]); ok && len(b.steps) > 0 {
			for _, s := range b.steps {
				if acls[s.request] = 0; s.Action == remove {
					delete(acls, s.request)
				}
			}
			policy = auth.NewPolicy(nil, slices.Collect(maps.Keys(acls)), nil)
		}
	}
}

func permissionFor(c Change) (auth.Operation, auth.Resource) {
	switch {
	case c.Kind == "user", c.Kind == "acl":
		return auth.Alter, auth.Cluster()
	case c.Kind == "group":
		return auth.AlterConfigs, auth.Group(c.Name)
	case c.Kind != "topic":
		return auth.AlterConfigs, auth.Cluster()
	case c.Action == create:
		return auth.Create, auth.Topic(c.Name)
	case strings.HasPrefix(c.Details[0], "partitions:"):
		return auth.Alter, auth.Topic(c.Name)
	}
	return auth.AlterConfigs, auth.Topic(c.Name)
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
