package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
)

// sourceSettings are the last known ones, or zero. They outlive the source, and are not changed once they are shared.
type sourceSettings struct {
	cluster source.Cluster
	brokers map[string]string
	groups  map[string]losses.Settings
}

// topics returns the source of each mirrored topic. Where that is unknown, the copy's own settings stand in for it.
func (p planner) topics(src source.Cluster) (known, unknown []source.Topic) {
	for _, name := range activeTopics(p.view, p.name) {
		here := p.view.Topics.Get(name)
		if t := src.Topic(name); t != nil && t.Err == nil && copies(here.Mirror, p.name, src.ID, *t) {
			known = append(known, *t)
		} else if here.Mirror.State != cluster.TopicSealed {
			unknown = append(unknown, standIn(name, here))
		}
	}
	return known, unknown
}

// standIn returns a source that has a local topic's settings.
func standIn(name string, here cluster.Topic) source.Topic {
	copied := maps.Clone(here.Config)
	maps.DeleteFunc(copied, func(name, _ string) bool { return !config.Mirrored(name) })
	return source.Topic{Name: name, Config: copied}
}

// A settingLoss is an entry of the controller's, which does not know the partitions' contents.
type settingLoss struct {
	report.Lost
	Above int64 `json:"above,omitempty"` // it concerns only partitions with more bytes
	// Cut has the records that the promotion deletes at once, if the entry is about such a limit.
	Cut *losses.Cut `json:"cut,omitempty"`
	// Overrides are the mirror's settings that cause the Cut, if the source's values are unknown.
	Overrides []string `json:"overrides,omitempty"`
	// Past says that the entry is about what earlier settings have removed. See earlierRemovals.
	Past bool `json:"past,omitempty"`
	// Compacts and Sooner are those of the losses.Loss.
	Compacts bool `json:"compacts,omitempty"`
	Sooner   bool `json:"sooner,omitempty"`
}

// settingsLoss compares the source's settings with those that a promotion would put into effect here. It uses
// the mirror's definition and not the stored topics, so that a correction counts at once: see applyDefinition.
func (p planner) settingsLoss(src sourceSettings) []settingLoss {
	before := losses.State{Topics: map[string]losses.Settings{}, Groups: src.groups}
	before.Brokers = append(config.Brokers{{Source: config.StaticBroker, Values: src.brokers}}, p.brokers...)
	after := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}, Groups: map[string]losses.Settings{}}
	known, unknown := p.topics(src.cluster)
	for _, t := range known {
		here := p.view.Topics.Get(t.Name)
		next, _ := p.settings(here, t)
		next[config.ReplicationFactor] = strconv.Itoa(int(here.ReplicationFactor))
		before.Topics[t.Name], after.Topics[t.Name] = settingsOf(t), next
	}
	for name, there := range src.groups {
		overrides, _ := p.view.GroupConfigs[name].Split(p.name)
		after.Groups[name] = maps.Clone(there)
		maps.Copy(after.Groups[name], overrides)
	}
	all := []settingLoss{}
	found := losses.Between(before, after)
	for _, l := range found {
		e := settingLoss{Lost: lostBy(l), Compacts: l.Compacts, Sooner: l.Sooner}
		e.Lasting = l.Kind.Destroys()
		if l.Kind == losses.DeadLetters && l.Of == losses.Topic {
			e.Lasting = p.receivesCopies(l.Name, after.Groups)
		}
		if e.Lasting {
			e.Message += "; to avoid that, run " + p.remedy(l)
		}
		if l.Setting == "retention.bytes" {
			e.Above = config.Number(l.To)
		}
		if l.Kind == losses.Records && !l.Compacts {
			e.Cut = &l.Cut
		}
		all = append(all, e)
	}
	return append(all, slices.Concat(p.earlierRemovals(found), p.beginningRetention(unknown))...)
}

// receivesCopies reports whether one of the source's groups, or a local one, would copy records to a dead-letter topic.
func (p planner) receivesCopies(topic string, mirrored map[string]losses.Settings) bool {
	groups := slices.Collect(maps.Values(mirrored))
	for _, g := range p.view.GroupConfigs {
		groups = append(groups, g.Config)
	}
	return slices.ContainsFunc(groups, func(g losses.Settings) bool { return p.brokers.CopiesLettersTo(topic, g) })
}

// beginningRetention names the limits that a promotion would put into effect for topics whose source is unknown.
func (p planner) beginningRetention(topics []source.Topic) (all []settingLoss) {
	before := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}}
	after := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}}
	for _, t := range topics {
		after.Topics[t.Name], _ = p.settings(p.view.Topics.Get(t.Name), t)
		before.Topics[t.Name] = maps.Clone(after.Topics[t.Name])
		before.Topics[t.Name]["retention.ms"], before.Topics[t.Name]["retention.bytes"] = "-1", "-1"
	}
	copied := map[losses.Loss][]string{} // the topics of each limit that came from the source
	var limits []losses.Loss
	for _, l := range losses.Between(before, after) {
		overrides := slices.DeleteFunc([]string{l.Setting, "cleanup.policy"}, func(name string) bool {
			_, overridden := p.mirror.Config[name]
			return !overridden
		})
		if len(overrides) > 0 { // it can refuse a promotion, so it is about one topic
			all = append(all, settingLoss{Lost: p.unknownLimit(l, []string{l.Name}), Cut: &l.Cut, Overrides: overrides})
			continue
		}
		limit := losses.Loss{Setting: l.Setting, To: l.To}
		if copied[limit] == nil {
			limits = append(limits, limit)
		}
		copied[limit] = append(copied[limit], l.Name)
	}
	for _, limit := range limits {
		all = append(all, settingLoss{Lost: p.unknownLimit(limit, copied[limit])})
	}
	return all
}

func (p planner) unknownLimit(l losses.Loss, topics []string) report.Lost {
	message := fmt.Sprintf("%s=%s begins to delete records at the promotion, and the source's value is unknown (topics: %s); to keep all records, first run raftsman mirror set %s --config %[1]s=-1",
		l.Setting, config.Readable(l.Setting, l.To), strings.Join(topics, ", "), p.name)
	return report.Lost{Kind: report.LostUnknown, Topics: topics, Count: int64(len(topics)), Message: message}
}

// weigh leaves only those entries lasting that concern something which exists now. A limit that only later records
// would meet is the operator's plan, and no loss of the promotion.
func weigh(found []settingLoss, local map[string][]report.Partition, o observation) report.Loss {
	if found == nil {
		return nil
	}
	lasting, others := report.Loss{}, report.Loss{}
	for _, e := range found {
		switch {
		case e.Past && !slices.ContainsFunc(local[e.Topics[0]], mayLackRecords):
			continue
		case e.Past, e.Lasting && e.Deletes(), e.Kind == report.LossKind(losses.DeadLetters):
		case e.Kind == report.LostAccess: // also to an empty topic
		case len(e.Topics) > 0:
			e.Lasting = e.Lasting && slices.ContainsFunc(local[e.Topics[0]], func(p report.Partition) bool {
				return (p.End > p.Start || p.SourceEnd != nil && *p.SourceEnd > p.Start) && (e.Above == 0 || p.Bytes > e.Above)
			})
		case e.Kind == report.LostOffsets:
			e.Lasting = len(o.Groups) > 0 || !o.GroupsRead
		}
		if e.Compacts && slices.ContainsFunc(local[e.Topics[0]], mayLackRecords) {
			e.Message += "; the copy may already lack records, so while the source works, also delete the topic here to copy it again"
		}
		if e.Lasting {
			lasting = append(lasting, e.Lost)
		} else {
			others = append(others, e.Lost)
		}
	}
	return append(append(lasting, others...), earlierCompactions(local, lasting)...)
}

// settingsOf leaves tiering out, because a copy has all records wherever it stores them.
func settingsOf(t source.Topic) losses.Settings {
	all := losses.Settings{config.ReplicationFactor: strconv.Itoa(t.Replicas)}
	maps.Copy(all, t.Skipped)
	maps.Copy(all, t.Config)
	delete(all, config.RemoteStorage)
	return all
}

func lostBy(l losses.Loss) report.Lost {
	e := report.Lost{Kind: report.LossKind(l.Kind), Count: 1, Message: l.String()}
	if l.Of == losses.Topic {
		e.Topics = []string{l.Name}
	} else {
		e.Group = l.Name
	}
	return e
}

func (p planner) remedy(l losses.Loss) string {
	switch _, overridden := p.mirror.Config[l.Setting]; {
	case l.Of == losses.Group:
		return fmt.Sprintf("raftsman group config unset %s %s", l.Name, l.Setting)
	case l.Of == losses.Cluster:
		return fmt.Sprintf("raftsman cluster config set %s=%s", l.Setting, l.From)
	case overridden:
		return fmt.Sprintf("raftsman mirror set %s --unset %s", p.name, l.Setting)
	}
	return fmt.Sprintf("raftsman mirror set %s --config %s=%s", p.name, l.Setting, l.From)
}
