package clusterfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
)

// pinned adds to a topic's settings the new values of the defaults that are about to change. The topic
// thus goes from its old values to its new ones at once: a mix of both could delete records that neither would.
func (p *planner) pinned(own settings) settings {
	if p.cluster == nil {
		return own
	}
	all := settings{}
	maps.Copy(all, own)
	for _, name := range config.TopicNames() {
		before, _ := p.have.brokers.Topic(own, name)
		if after, _ := p.next.Topic(own, name); after.Value != before.Value {
			all[name] = after.Normal().Value
		}
	}
	return all
}

func (p *planner) planTopicSettings(name string) {
	from, to, line := p.have.topics[name].config, p.want.topics[name].config, p.want.topics[name].line
	if to == nil {
		to, line = from, p.want.cluster.line
	} else {
		to = p.leaveToMirror(name, to)
		to = p.keepProtection("topic "+name, line, from, to)
	}
	p.result.topics[name] = topic{configured: configured{config: to}, factor: p.have.topics[name].factor}
	if config.Tiered(from) && p.cluster != nil {
		p.checkTieredDefaults(name, from, to)
	}
	if maps.Equal(from, to) {
		return
	}
	if config.Tiered(from) && to[config.RemoteStorage] == "" {
		p.refused.addf(line, "topic %s has tiered storage: add %s to its config, as true or false", name, config.RemoteStorage)
		return
	}
	between := p.pinned(to)
	p.topics = append(p.topics, step[alteration]{Change{set, "topic", name, differences(from, to)}, line, alter(kmsg.ConfigResourceTypeTopic, name, from, between)})
	if !maps.Equal(between, to) {
		p.unpinned = append(p.unpinned, step[alteration]{Change{Kind: "topic", Name: name}, line, alter(kmsg.ConfigResourceTypeTopic, name, between, to)})
	}
}

// checkTieredDefaults takes over the validation of new defaults that conflict with a tiered topic's present
// settings. The node would refuse them even if the plan changes that topic first.
func (p *planner) checkTieredDefaults(name string, from, to settings) {
	old, check := p.have.brokers.TieredConflicts(from), &p.clusterToCheck[0]
	conflict := cmp.Or(slices.DeleteFunc(p.next.TieredConflicts(from), func(err error) bool { return slices.Contains(old, err) })...)
	if conflict == nil {
		return
	}
	check.request.Configs = nil // the node still checks the permission
	if err := cmp.Or(p.next.CheckBroker(), p.next.CheckShareDefaults()); err != nil {
		p.refused.addf(check.line, "cluster: %w", err)
	} else if maps.Equal(from, to) {
		p.refused.addf(check.line, "the tiered topic %s would inherit these settings: %w", name, conflict)
	}
}

func (p *planner) planTopicSize(name string) {
	from, to := p.have.topics[name], p.want.topics[name]
	change := func(what string, from, to int) Change {
		return Change{set, "topic", name, []string{fmt.Sprintf("%s: %d -> %d", what, from, to)}}
	}
	if mirror := p.have.mirrored[name].Mirror; to.partitions > from.partitions && mirror != "" {
		p.Warnings.addf(to.line, "topic %s keeps %d partitions, until mirror %s finds more at the source", name, from.partitions, mirror)
	} else if to.partitions > from.partitions {
		request := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(to.partitions)}
		p.grown = append(p.grown, step[kmsg.CreatePartitionsRequestTopic]{change("partitions", from.partitions, to.partitions), to.line, request})
		p.Warnings.addf(to.line, "topic %s gets more partitions, so its keys may map to other ones", name)
	} else if to.partitions != 0 && to.partitions < from.partitions {
		p.refused.addf(to.line, "topic %s has %d partitions, and none can be removed: use that number or more", name, from.partitions)
	}
	switch {
	case to.factor == from.factor && from.provisional && to.factor < cluster.DefaultReplicas:
		fixed := Change{Action: set, Kind: "topic", Name: name, Details: []string{fmt.Sprintf("replication-factor: the default -> %d", to.factor)}}
		request := alter(kmsg.ConfigResourceTypeTopic, name, nil, settings{config.ReplicationFactor: strconv.Itoa(to.factor)})
		p.factors = append(p.factors, step[alteration]{fixed, to.line, request})
	case to.factor == 0 || to.factor == from.factor:
	case to.factor == 2 && from.factor == 3: // as after a creation with --raise-two-replicas
		p.Warnings.addf(to.line, "topic %s keeps three replicas, because two would not survive the loss of a node; raftsman topic set lowers it anyway", name)
	default:
		p.result.topics[name] = topic{configured: p.result.topics[name].configured, factor: to.factor}
		request := alter(kmsg.ConfigResourceTypeTopic, name, nil, settings{config.ReplicationFactor: strconv.Itoa(to.factor)})
		p.factors = append(p.factors, step[alteration]{change("replication-factor", from.factor, to.factor), to.line, request})
		p.Warnings.addf(to.line, "topic %s goes from %d to %d replicas in the background; raftsman ops list shows the progress", name, from.factor, to.factor)
	}
}

func (p *planner) planNewTopic(name string) {
	t := p.want.topics[name]
	change := Change{Action: create, Kind: "topic", Name: name}
	if t.partitions > 0 {
		change.Details = append(change.Details, fmt.Sprint("partitions: ", t.partitions))
	}
	if t.factor > 0 {
		change.Details = append(change.Details, fmt.Sprint("replication-factor: ", t.factor))
	}
	for _, setting := range slices.Sorted(maps.Keys(t.config)) {
		change.Details = append(change.Details, setting+": "+config.Readable(setting, t.config[setting]))
	}
	request := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: int32(cmp.Or(t.partitions, p.nextDefault("num.partitions"))),
		ReplicationFactor: int16(cmp.Or(t.factor, p.nextDefault("default.replication.factor"))),
	}
	with := func(values settings) step[kmsg.CreateTopicsRequestTopic] {
		s := step[kmsg.CreateTopicsRequestTopic]{change, t.line, request}
		for name, value := range values {
			s.request.Configs = append(s.request.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		return s
	}
	check := with(p.pinned(t.config))
	if request.ReplicationFactor < 0 && p.have.cluster.config["default.replication.factor"] != "" { // it is about to be unset
		check.request.ReplicationFactor = 1
	}
	p.created, p.createdToCheck = append(p.created, with(t.config)), append(p.createdToCheck, check)
}

// nextDefault returns a default that the document sets, or -1 for the cluster's.
func (p *planner) nextDefault(name string) int {
	return cmp.Or(int(config.Number(p.want.cluster.config[name])), -1)
}
