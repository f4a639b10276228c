package mirror

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/losses"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
)

// sourceSettings are the last known ones. They outlive the source, and are not changed once they are shared.
type sourceSettings struct {
	cluster source.Cluster
	brokers map[string]string
	groups  map[string]losses.Settings
}

// A settingLoss is an entry of the controller's, which does not know the partitions' contents.
type settingLoss struct {
	report.Lost
	Above int64 `json:"above,omitempty"` // it concerns only partitions with more bytes
}

// settingsLoss compares the source's settings with those that a promotion would put into effect here. It uses
// the mirror's definition and not the stored topics, so that a correction counts at once.
func (p planner) settingsLoss(src *sourceSettings) []settingLoss {
	before := losses.State{Topics: map[string]losses.Settings{}, Groups: src.groups}
	before.Brokers = append(config.Brokers{{Source: config.StaticBroker, Values: src.brokers}}, p.brokers...)
	after := losses.State{Brokers: p.brokers, Topics: map[string]losses.Settings{}, Groups: map[string]losses.Settings{}}
	for _, t := range src.cluster.Topics {
		if here := p.view.Topics.Get(t.Name); t.Err == nil && here.Mirror.Active() && copies(here.Mirror, p.name, src.cluster.ID, t) {
			next, _ := p.settings(here, t)
			next[config.ReplicationFactor] = strconv.Itoa(int(here.ReplicationFactor))
			before.Topics[t.Name], after.Topics[t.Name] = settingsOf(t), next
		}
	}
	for name, there := range src.groups {
		overrides, _ := p.view.GroupConfigs[name].Split(p.name)
		after.Groups[name] = maps.Clone(there)
		maps.Copy(after.Groups[name], overrides)
	}
	all := []settingLoss{}
	for _, l := range losses.Between(before, after) {
		e := settingLoss{Lost: lostBy(l)}
		if e.Lasting = l.Kind.Destroys(); e.Lasting {
			e.Message += "; to avoid that, run " + p.remedy(l)
		}
		if l.Setting == "retention.bytes" {
			e.Above = config.Number(l.To)
		}
		all = append(all, e)
	}
	return all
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
		case len(e.Topics) > 0:
			e.Lasting = e.Lasting && slices.ContainsFunc(local[e.Topics[0]], func(p report.Partition) bool {
				return (p.End > p.Start || p.SourceEnd != nil && *p.SourceEnd > p.Start) && (e.Above == 0 || p.Bytes > e.Above)
			})
		case e.Kind == report.LostOffsets:
			e.Lasting = len(o.Groups) > 0 || !o.GroupsRead
		}
		if e.Lasting {
			lasting = append(lasting, e.Lost)
		} else {
			others = append(others, e.Lost)
		}
	}
	return append(lasting, others...)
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

// followingLoss returns what this cluster's topics may lose by following a primary that has already applied its
// own settings, because a mirror follows the log start. It is lasting unless the primary has deleted nothing yet.
func followingLoss(ctx context.Context, client *kgo.Client, v *cluster.View, brokers config.Brokers, primary source.Cluster) (all report.Loss) {
	before := losses.State{Brokers: brokers, Topics: map[string]losses.Settings{}}
	after := losses.State{Brokers: brokers, Topics: map[string]losses.Settings{}}
	for _, t := range primary.Topics {
		if here, exists := v.Topics.Lookup(t.Name); exists && t.Err == nil {
			before.Topics[t.Name], after.Topics[t.Name] = here.Config, t.Config
		}
	}
	for _, l := range losses.Between(before, after) {
		if l.Kind.Destroys() && config.Mirrored(l.Setting) {
			e := lostBy(l)
			e.Lasting, e.Message = !strings.HasPrefix(l.Setting, "retention.") || !startsAtZero(ctx, client, l.Name), "at the former primary, "+e.Message+"; to keep them, first run raftsman backup create there"
			all = append(all, e)
		}
	}
	return all
}

func startsAtZero(ctx context.Context, client *kgo.Client, topic string) bool {
	starts, err := kadm.NewClient(client).ListStartOffsets(ctx, topic)
	all := err == nil
	starts.Each(func(o kadm.ListedOffset) { all = all && o.Err == nil && o.Offset == 0 })
	return all
}
