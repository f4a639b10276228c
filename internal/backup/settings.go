package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

const cleanupPolicy = "cleanup.policy"

// retentionSettings decide which records a topic keeps, and can come from the cluster.
var retentionSettings = config.NamesOf(config.TopicRows(func(d *config.Def) bool {
	decides := func(r config.Risk) bool { return r.Kind == config.LosesRecords && !r.Sooner }
	return len(d.Synonyms) > 0 && slices.ContainsFunc(d.Risks, decides)
}))

// inherited returns the value of Topic.Inherited.
func inherited(rc kadm.ResourceConfig) losses.Settings {
	all := losses.Settings{}
	for _, c := range rc.Configs {
		def, known := config.Topic(c.Key)
		if !known || c.Value == nil || c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			continue
		}
		if *c.Value != def.Default || slices.Contains(retentionSettings, c.Key) {
			all[c.Key] = *c.Value
		}
	}
	return all
}

// settings are those that were in effect, as far as the backup knows them.
func (t Topic) settings() losses.Settings { return merged(t.Config, t.Inherited) }

// own are the settings that were the topic's own.
func (t Topic) own() losses.Settings {
	own := merged(t.Config)
	for name := range t.Inherited {
		delete(own, name)
	}
	return own
}

// knows reports whether the backup says which value of a setting was in effect.
func (t Topic) knows(setting string) bool {
	_, stored := t.Config[setting]
	return stored || t.Inherited != nil
}

// merged returns a new map, in which the later values count.
func merged(layers ...losses.Settings) losses.Settings {
	all := losses.Settings{}
	for _, layer := range layers {
		maps.Copy(all, layer)
	}
	return all
}

// valueOf returns a topic setting, or its built-in default.
func valueOf(settings losses.Settings, name string) string {
	entry, known := config.Brokers{}.Topic(settings, name)
	if !known {
		return settings[name]
	}
	return entry.Normal().Value
}

// destroyed returns what a topic loses if other settings replace its own. The end of tiering does not count,
// because a restore writes all records to the nodes.
func destroyed(before, after losses.Settings) []losses.Loss {
	const topic = "topic"
	all := losses.Between(losses.State{Topics: map[string]losses.Settings{topic: before}}, losses.State{Topics: map[string]losses.Settings{topic: after}})
	return slices.DeleteFunc(all, func(l losses.Loss) bool { return !l.Kind.Destroys() || l.Cut.Evicted })
}

// nodeSettings has the broker settings of each node, which can differ by flags and by a node's own settings.
type nodeSettings map[int32]config.Brokers

// nodeSettings returns those of the nodes that answer, also with an error.
func (s *source) nodeSettings(ctx context.Context) (nodeSettings, error) {
	ids, err := s.nodes(ctx)
	all := make(nodeSettings)
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range ids {
		wg.Go(func() {
			layers := losses.NewBrokers()
			failed := losses.Read(ctx, s.broker(id), layers, kmsg.ConfigResourceTypeBroker, []string{fmt.Sprint(id)}, describeError)
			mu.Lock()
			defer mu.Unlock()
			if failed != nil {
				err = fmt.Errorf("node %d: %w", id, failed)
				return
			}
			all[id] = layers
		})
	}
	wg.Wait()
	if len(all) == 0 {
		err = cmp.Or(err, errors.New("no node is known"))
	}
	return all, err
}

func describeError(d *losses.Description) error { return clientutil.Code(d.ErrorCode, d.ErrorMessage) }

// topicDefaults returns what topics inherit, once for all nodes that agree.
func (n nodeSettings) topicDefaults() (all []losses.Settings) {
	for _, id := range slices.Sorted(maps.Keys(n)) {
		defaults := losses.Settings{}
		for _, name := range config.TopicNames() {
			if entry, _ := n[id].Topic(nil, name); len(entry.Synonyms) > 0 {
				defaults[name] = entry.Normal().Value
			}
		}
		if !slices.ContainsFunc(all, func(other losses.Settings) bool { return maps.Equal(other, defaults) }) {
			all = append(all, defaults)
		}
	}
	return all
}

// offsetsRetention returns the minutes for which every coordinator keeps offsets. Among flags, the longest counts.
func (n nodeSettings) offsetsRetention() string {
	shortest, longestFlag := int64(math.MaxInt32), int64(0)
	followsFlags := false
	for _, layers := range n {
		flag, _ := layers.With(config.DynamicBroker, nil).With(config.DynamicDefaultBroker, nil).Broker(config.OffsetsRetention)
		longestFlag = max(longestFlag, config.Number(flag.Value))
		if entry, _ := layers.Broker(config.OffsetsRetention); entry.Source == flag.Source {
			followsFlags = true
		} else {
			shortest = min(shortest, config.Number(entry.Value))
		}
	}
	if followsFlags {
		shortest = min(shortest, longestFlag)
	}
	return strconv.FormatInt(shortest, 10)
}

// chosen names the settings that were set for the cluster, and those that nodes have by themselves.
func (n nodeSettings) chosen() (ofCluster, ofNodes []string) {
	for id, layers := range n {
		for _, layer := range layers {
			for name, value := range layer.Values {
				text := name + "=" + value
				def, known := config.Broker(name)
				isFlag := known && !def.ReadOnly && !def.IsDefault(value) // the others describe the machine
				switch {
				case layer.Source == config.DynamicDefaultBroker:
					ofCluster = append(ofCluster, text)
				case layer.Source == config.DynamicBroker || isFlag:
					ofNodes = append(ofNodes, fmt.Sprintf("%s on node %d", text, id))
				}
			}
		}
	}
	return ofCluster, ofNodes
}

// keepLongest corrects what topics have inherited, because only one node has described them. Where nodes
// disagree, the value that keeps most counts.
func (m *Manifest) keepLongest(defaults []losses.Settings) {
	if len(defaults) < 2 {
		return
	}
	for _, t := range m.Topics {
		for _, other := range defaults {
			for _, l := range destroyed(merged(other, t.own()), t.settings()) {
				if t.Inherited != nil && l.Setting != cleanupPolicy { // the policy has decided how the topic was read
					t.Inherited[l.Setting] = l.From
				}
			}
		}
	}
}
