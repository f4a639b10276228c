package clusterfile

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/clientutil"
	"github.com/raftsman/raftsman/internal/kafka/config"
)

// A Kafka's topics inherit their retention from its brokers' own files, which no request lists as the cluster's
// settings. An export writes what they inherit, or they would get raftsman's defaults and lose records.

// retentionSettings are the settings of a topic that decide how long it keeps a record.
var retentionSettings = []string{
	"retention.ms", "retention.bytes", "cleanup.policy", "message.timestamp.type",
	"delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
}

// retentionSynonyms returns the broker settings for how long records and offsets are kept. The names in each list
// mean the same: the first has precedence, and is in the unit of the others' scale.
func retentionSynonyms() [][]config.Synonym {
	all := [][]config.Synonym{{{Name: config.OffsetsRetention, Scale: 1}}}
	for _, name := range retentionSettings {
		all = append(all, config.Synonyms(name))
	}
	return all
}

func isRetention(brokerSetting string) bool {
	return slices.ContainsFunc(slices.Concat(retentionSynonyms()...), func(s config.Synonym) bool { return s.Name == brokerSetting })
}

// brokerRetention returns what a Kafka broker's own configuration says about retention, as settings of a cluster.
func brokerRetention(broker *description) settings {
	set := settings{}
	for _, synonyms := range retentionSynonyms() {
		for _, synonym := range synonyms {
			e, found := entryOf(broker, synonym.Name)
			if !found {
				continue
			}
			if source := config.Source(e.Source); source == config.StaticBroker || source == config.DynamicBroker {
				def, _ := config.Broker(synonyms[0].Name)
				set[def.Name] = normal(def, scaled(*e.Value, synonym.Scale))
			}
			break
		}
	}
	return set
}

// topicRetention returns the retention that is in effect for a topic of a Kafka, and nothing for raftsman's.
func topicRetention(topic *description) settings {
	set := settings{}
	if _, ofRaftsman := clientutil.FactorOf(topic); ofRaftsman {
		return set
	}
	for _, name := range retentionSettings {
		if e, found := entryOf(topic, name); found {
			def, _ := config.Topic(name)
			set[name] = normal(def, *e.Value)
		}
	}
	return set
}

// keepRetention adds the broker's retention to the cluster's settings. A topic that would still get another gets
// settings of its own: some services do not describe their brokers' settings.
func (s *state) keepRetention() {
	maps.Copy(s.cluster.config, s.brokerRetention)
	for name, t := range s.topics {
		for setting, value := range s.topicRetention[name] {
			if _, own := t.config[setting]; !own && value != s.inherited(setting) {
				t.config[setting] = value
			}
		}
	}
}

// inherited returns the value that a topic gets from the document if it has none of its own.
func (s *state) inherited(setting string) string {
	def, _ := config.Topic(setting)
	for _, synonym := range config.Synonyms(setting) {
		if value, set := s.cluster.config[synonym.Name]; set {
			return normal(def, scaled(value, synonym.Scale))
		}
	}
	return normal(def, def.Default)
}

// entryOf finds a setting that has a value.
func entryOf(r *description, name string) (kmsg.DescribeConfigsResponseResourceConfig, bool) {
	for _, e := range r.Configs {
		if e.Name == name && e.Value != nil {
			return e, true
		}
	}
	return kmsg.DescribeConfigsResponseResourceConfig{}, false
}

// scaled converts a number to a smaller unit. Any negative one means no limit.
func scaled(value string, scale int64) string {
	n, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil:
		return value
	case n < 0:
		return "-1"
	}
	return strconv.FormatInt(n*scale, 10)
}
