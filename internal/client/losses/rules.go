package losses

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// The rows with risks of their own.
var (
	topicRules  = append(config.TopicRows(hasRisks), config.FactorRow)
	groupRules  = config.GroupRows(hasRisks)
	brokerRules = config.BrokerRows(hasRisks)
)

func hasRisks(d *config.Def) bool { return len(d.Risks) > 0 }

// Retention are the settings that can lose a protected topic's records, and that a topic can inherit.
var Retention = config.NamesOf(config.TopicRows(func(d *config.Def) bool {
	return slices.ContainsFunc(d.Loses(), config.Risk.DecidesRecords) && len(d.Synonyms) > 0
}))

// overriding has the topic settings that replace another, by the name of that.
var overriding = func() map[string]string {
	all := map[string]string{}
	for _, d := range config.TopicRows(func(d *config.Def) bool { return d.Decides != "" }) {
		all[d.Decides] = d.Name
	}
	return all
}()

func settingLosses(before, after State) []Loss {
	all := transition{Cluster, "", effective{before.Brokers, nil}, effective{after.Brokers, nil}}.losses(brokerRules)
	for _, name := range slices.Sorted(maps.Keys(before.Topics)) {
		t := transition{Topic, name, effective{before.Brokers, before.Topics[name]}, effective{after.Brokers, after.Topics[name]}}
		all = append(all, t.losses(topicRules)...)
	}
	for _, name := range slices.Sorted(maps.Keys(before.Groups)) {
		t := transition{Group, name, effective{before.Brokers, before.Groups[name]}, effective{after.Brokers, after.Groups[name]}}
		all = append(all, t.losses(groupRules)...)
	}
	return all
}

// effective is a resource's own settings with those that it inherits.
type effective struct {
	brokers config.Brokers
	own     Settings
}

func (e effective) value(of Resource, name string) string {
	switch of {
	case Topic:
		return e.ofTopic(name)
	case Group:
		return e.brokers.GroupValue(e.own, name)
	}
	return e.ofBroker(name)
}

func (e effective) ofTopic(name string) string {
	if value, overridden := e.own[overriding[name]]; overridden {
		return value
	}
	if entry, known := e.brokers.Topic(e.own, name); known {
		return entry.Value
	}
	return e.own[name]
}

func (e effective) ofBroker(name string) string {
	if name == config.DeleteTopicEnable { // no layer overrides another that disables it
		disables := func(l config.Layer) bool { return config.DeletionDisabled(l.Values, featurelevel.Protection) }
		return strconv.FormatBool(!slices.ContainsFunc(e.brokers, disables))
	}
	entry, _ := e.brokers.Broker(name)
	return entry.Value
}

func (e effective) limit(setting string) int64 { return config.Number(e.ofTopic(setting)) }

func (e effective) does(policy string) bool {
	return slices.Contains(config.Items(e.ofTopic("cleanup.policy")), policy)
}

func (e effective) retention() Cut {
	return Cut{Millis: e.limit("retention.ms"), Bytes: e.limit("retention.bytes")}
}

func (e effective) hasLetters() bool { return e.value(Group, config.DeadLetterTopic) != "" }

// A transition is the change of one resource's settings.
type transition struct {
	of            Resource
	name          string
	before, after effective
}

// losses applies some rows. What destroys data comes first.
func (t transition) losses(rows []*config.Def) []Loss {
	var destroyed, others []Loss
	for _, row := range rows {
		from := t.before.value(t.of, row.Name)
		to := t.after.value(t.of, row.Name)
		for _, risk := range row.Risks {
			if from == to || !risk.When.Between(from, to) || !t.meets(risk) {
				continue
			}
			l := Loss{Kind: risk.Kind, Of: t.of, Name: t.name, Effect: risk.Effect, Setting: row.Name, From: from, To: to}
			if l.Kind.Destroys() {
				destroyed = append(destroyed, t.withCut(l, risk))
			} else {
				others = append(others, l)
			}
		}
	}
	return append(destroyed, others...)
}

func (t transition) meets(risk config.Risk) bool {
	before, after := t.before, t.after
	switch risk.If {
	case "":
		return true
	case config.Expiring:
		limits := after.retention()
		return after.does("delete") && (limits.Millis >= 0 || limits.Bytes >= 0)
	case config.Compacted:
		return after.does("compact") && (before.does("compact") || !risk.Sooner)
	case config.StaysTiered:
		return config.Tiered(before.own) && config.Tiered(after.own)
	case config.WasTiered:
		return config.Tiered(before.own)
	case config.Untiered:
		_, stated := before.own[config.RemoteStorage]
		return stated && !config.Tiered(before.own) && config.DiscardsRemote(after.own)
	case config.AboveMajority:
		replicas := config.Number(cmp.Or(after.own[config.ReplicationFactor], before.own[config.ReplicationFactor]))
		from := before.limit("min.insync.replicas")
		return max(after.limit("min.insync.replicas"), replicas/2+1) < min(from, cmp.Or(replicas, from))
	case config.TakesLetters:
		return config.Bool(before.own[config.DeadLetterOptIn])
	case config.WithLetters:
		return before.hasLetters() && after.hasLetters()
	case config.WithoutLetters:
		return !after.hasLetters()
	}
	panic("BUG: no rule says whether " + string(risk.If))
}

// withCut adds which records or offsets are at stake.
func (t transition) withCut(l Loss, risk config.Risk) Loss {
	if l.Kind == Offsets {
		l.Cut = olderThan(config.Number(l.To) * time.Minute.Milliseconds())
	}
	if l.Kind != Records {
		return l
	}
	l.Sooner = risk.Sooner
	l.Protected = !l.Sooner && (config.Protected(t.before.own) || config.Protected(t.after.own))
	l.Compacts = risk.Compacts()
	limit := limitOf(l.Setting, l.To)
	switch {
	case risk.When == config.AddsDelete:
		l.Cut = t.after.retention()
	case risk.When == config.AddsCompact || risk.Sooner:
		l.Cut = olderThan(t.after.limit("min.compaction.lag.ms"))
		l.Cut.OnceMillis = max(limit.Millis, 0)
		l.Cut.OnceBytes = max(limit.Bytes, 0)
	case risk.When == config.Lowered:
		l.Cut = limit
	default:
		l.Cut = Cut{Evicted: true}
	}
	return l
}

// limitOf returns the records beyond a setting's value, if that is an age or a size.
func limitOf(setting, value string) Cut {
	cut := Cut{Millis: -1, Bytes: -1}
	if strings.HasSuffix(setting, ".ms") {
		cut.Millis = config.Number(value)
	} else if strings.HasSuffix(setting, ".bytes") {
		cut.Bytes = config.Number(value)
	}
	return cut
}
