package mirror

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
)

// Correcting a setting brings no records back. So the write that gives a copy such a setting also records that in
// cluster.TopicMirror.RemovedBy, and the copy is named until it is deleted or promoted.

const copyAgain = "to copy it again, delete the topic here"

// remember returns the Mirror of a local topic that gets the settings next.
func (p planner) remember(local cluster.Topic, t source.Topic, next map[string]string) cluster.TopicMirror {
	tiering, stated := local.Config[config.RemoteStorage]
	if !stated && !config.AddsCompact.Reaches(next["cleanup.policy"]) { // most topics, in every round
		return local.Mirror
	}
	kept := settingsOf(t)
	if stated {
		kept[config.RemoteStorage] = tiering
		kept[config.DeleteOnDisable] = local.Config[config.DeleteOnDisable]
	}
	before := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{t.Name: kept}}
	after := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{t.Name: next}}
	return local.Mirror.Remember(losses.Between(before, after))
}

// earlierRemovals names the copies that have had settings which remove records, unless the present ones still do.
func (p planner) earlierRemovals(present []losses.Loss) (all []settingLoss) {
	named := map[string]bool{}
	for _, l := range present {
		named[l.Name] = named[l.Name] || l.AtOnce()
	}
	for _, topic := range activeTopics(p.view, p.name) {
		settings := config.Items(p.view.Topics.Get(topic).Mirror.RemovedBy)
		if len(settings) == 0 || named[topic] {
			continue
		}
		message := fmt.Sprintf("topic %s may lack records that the source has, because of its earlier %s here; %s", topic, strings.Join(settings, " and "), copyAgain)
		lost := report.Lost{Kind: report.LostRecords, Topics: []string{topic}, Count: 1, Message: message, Lasting: true}
		all = append(all, settingLoss{Lost: lost, Past: true})
	}
	return all
}

// mayLackRecords reports whether a copy has removed anything by itself, or does not say.
func mayLackRecords(p report.Partition) bool {
	return p.Compacted || p.WasCompacted || p.Start > p.SourceStart || p.Leader == noLeader
}

// earlierCompactions names the other copies that were compacted under an earlier policy. They are not lasting,
// because the source may have had that policy too.
func earlierCompactions(local map[string][]report.Partition, lasting report.Loss) (all report.Loss) {
	for topic, partitions := range local {
		wasCompacted := slices.ContainsFunc(partitions, func(p report.Partition) bool { return p.WasCompacted })
		named := func(e report.Lost) bool {
			return slices.Contains(e.Topics, topic) && strings.HasSuffix(e.Message, copyAgain)
		}
		if wasCompacted && !slices.ContainsFunc(lasting, named) {
			all = append(all, report.Lost{Kind: report.LostRecords, Topics: []string{topic}, Count: 1, Message: "topic " + topic +
				" was compacted here earlier, and may lack records that the source has; " + copyAgain})
		}
	}
	slices.SortFunc(all, func(a, b report.Lost) int { return strings.Compare(a.Message, b.Message) })
	return all
}
