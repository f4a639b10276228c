package clusterfile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

// A Kafka's topics inherit their retention from its brokers' own files, which no request lists as the cluster's
// settings. An export writes what they inherit, or they would get raftsman's defaults and lose records.

// retentionSettings are the inherited settings of a topic that decide how long it keeps a record. The size of segments
// is left to each cluster, whose disks it must suit.
var retentionSettings = config.NamesOf(config.TopicRows(func(d *config.Def) bool {
	decides := d.CanLose(config.LosesRecords) || d.CanLose(config.LosesTimestamps)
	return decides && len(d.Synonyms) > 0 && d.Name != "segment.bytes"
}))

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

// readOtherBrokers adds the retention of a Kafka's other brokers, each of which has its own file.
func (c *Cluster) readOtherBrokers(ctx context.Context, s *state) error {
	if s.brokerRetention == nil {
		return nil
	}
	if err := s.checkAbsent(); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(c.Others)) {
		err := losses.Read(ctx, c.Others[id], nil, kmsg.ConfigResourceTypeBroker, []string{fmt.Sprint(id)}, func(r *description) error {
			if err := clientutil.Code(r.ErrorCode, r.ErrorMessage); err != nil {
				return err
			}
			return s.keepLongest(r)
		})
		if err != nil {
			return fmt.Errorf("read the settings of broker %d: %w", id, err)
		}
	}
	return nil
}

func (c *Cluster) lists(broker int32) bool { return broker == c.NodeID || c.Others[broker] != nil }

// noteAbsent notes which of a partition's brokers are down.
func (s *state) noteAbsent(topic string, replicas []int32, runs func(broker int32) bool) {
	if slices.ContainsFunc(replicas, runs) {
		topic = ""
	}
	for _, id := range replicas {
		if !runs(id) {
			s.absent[id] = cmp.Or(s.absent[id], topic)
		}
	}
}

// checkAbsent fails if the retention of some partition is unknown.
func (s *state) checkAbsent() error {
	for _, id := range slices.Sorted(maps.Keys(s.absent)) {
		if topic := s.absent[id]; topic != "" {
			return Problems{{Err: fmt.Errorf("broker %d is down, so the retention of topic %s is unknown; start it, or delete that topic", id, topic)}}
		}
		s.leaveOut("the retention of broker %d: it is down", id)
	}
	return nil
}

// keepLongest takes the values in which another broker keeps more than those before it.
func (s *state) keepLongest(broker *description) error {
	other := brokerRetention(broker)
	for _, synonyms := range retentionSynonyms() {
		name := synonyms[0].Name
		ours := s.retentionOn(s.brokerRetention, synonyms)
		theirs := s.retentionOn(other, synonyms)
		if sameItems(ours, theirs) {
			continue
		}
		longest, comparable := longer(ours, theirs)
		if !comparable {
			return Problems{{Err: fmt.Errorf("it has %s=%s, and another has %s; give all brokers the same value", name, theirs, ours)}}
		}
		s.brokerRetention[name] = longest
		s.unevenRetention[name] = true
	}
	return nil
}

// retentionOn returns a setting's value on a broker with these settings of its own.
func (s *state) retentionOn(own settings, synonyms []config.Synonym) string {
	def, _ := config.Broker(synonyms[0].Name)
	all := maps.Clone(s.cluster.config)
	maps.Copy(all, own)
	for _, synonym := range synonyms {
		if value, set := all[synonym.Name]; set {
			return normal(def, scaled(value, synonym.Scale))
		}
	}
	last := synonyms[len(synonyms)-1]
	fallback, _ := config.Broker(last.Name)
	return normal(def, scaled(fallback.Default, last.Scale))
}

// sameItems reports whether two values are equal, apart from the order of a list.
func sameItems(a, b string) bool {
	return slices.Equal(slices.Sorted(slices.Values(config.Items(a))), slices.Sorted(slices.Values(config.Items(b))))
}

// longer returns the higher of two limits. A negative one is no limit.
func longer(a, b string) (limit string, comparable bool) {
	x, errA := strconv.ParseInt(a, 10, 64)
	y, errB := strconv.ParseInt(b, 10, 64)
	switch {
	case errA != nil || errB != nil:
		return "", false
	case x < 0 || y < 0:
		return "-1", true
	}
	return strconv.FormatInt(max(x, y), 10), true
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
	for name := range s.unevenRetention {
		s.leaveOut("the lower values of %s: the brokers differ, and the file has the one that keeps the most", name)
	}
	for name, t := range s.topics {
		for setting, value := range s.topicRetention[name] {
			_, own := t.config[setting]
			uneven := s.unevenRetention[config.Synonyms(setting)[0].Name]
			if !own && !uneven && value != s.inherited(setting) {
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
