package leftout

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// equals reports whether a setting here has the source's value.
func equals(here config.Entry, value string) bool {
	there := config.Entry{Def: here.Def, Value: value}
	if here.Def.Type == config.Boolean {
		return strings.EqualFold(here.Value, there.Value)
	}
	return here.Normal().Value == there.Normal().Value
}

func (c Comparison) topicSettings(l *list) {
	for _, t := range c.Selected.Topics {
		for _, name := range slices.Sorted(maps.Keys(t.Skipped)) {
			value := t.Skipped[name]
			switch here, known := c.Brokers.Topic(c.localSettings(t), name); {
			case !known:
				l.addf(report.OmittedTopicSetting, t.Name, "raftsman has no setting %s", name)
			case equals(here, value):
			case here.Def.Check(value) != nil:
				l.addf(report.OmittedTopicSetting, t.Name, "%s=%s is not valid here", name, value)
			case here.Def.Inert != "":
				l.addf(report.OmittedTopicSetting, t.Name, "%s=%s is not copied, and has no effect on raftsman", name, value)
			default:
				l.addf(report.OmittedTopicSetting, t.Name, "%s=%s is not copied; set it here if you need it", name, value)
			}
		}
	}
}

// localSettings returns those of a topic's copy, or those that a new copy gets besides the mirrored ones.
func (c Comparison) localSettings(t source.Topic) map[string]string {
	if here, exists := c.View.Topics.Lookup(t.Name); exists {
		return here.Config
	}
	set := map[string]string{}
	if c.View.Level.Level >= featurelevel.Protection {
		set = config.Protections(t.Skipped)
	}
	maps.Copy(set, c.Mirror.Config)
	return set
}

// groupSettings leaves the settings that are copied to package offsets, which reports those that it cannot copy.
func (c Comparison) groupSettings(l *list) {
	for _, r := range c.Census.Resources {
		if r.Type != kmsg.ConfigResourceTypeGroupConfig {
			continue
		}
		if r.Err != nil {
			l.addf(report.OmittedGroupSetting, r.Name, "its settings cannot be read: %v", r.Err)
		}
		for _, s := range r.Settings {
			switch def, known := config.Group(s.Name); {
			case !known:
				l.addf(report.OmittedGroupSetting, r.Name, "raftsman has no setting %s", s.Name)
			case def.Mirror == config.Copied:
			case !equals(c.Brokers.Group(c.View.GroupConfigs[r.Name].Config, s.Name), s.Value):
				l.addf(report.OmittedGroupSetting, r.Name, "%s=%s is not copied; use raftsman group config set", s.Name, s.Value)
			}
		}
	}
}

// brokerSettings names a setting once, even if several brokers have it.
func (c Comparison) brokerSettings(l *list) {
	named := map[string]bool{}
	for _, b := range c.Census.Brokers {
		for _, s := range b.Settings {
			if named[s.Name] || s.OfMachine() {
				continue
			}
			if why := c.lacks(b, s); why != "" {
				named[s.Name] = true
				l.addf(report.OmittedBrokerSetting, s.Name, "%s", why)
			}
		}
	}
}

// lacks says why a broker's setting is not in effect here, or returns "".
func (c Comparison) lacks(b census.Resource, s census.Setting) string {
	here, known := c.Brokers.Broker(s.Name)
	switch {
	case !known:
		return "raftsman has no such setting"
	case s.Secret:
		return "the source does not show its value"
	case !here.Null && equals(here, s.Value), c.sameDefault(b, s.Name):
		return ""
	case here.Def.Inert != "":
		return "it has no effect on raftsman"
	case here.Def.ReadOnly:
		return "it is " + s.Value + " at the source, and cannot be set here while the nodes run"
	}
	return "it is " + s.Value + " at the source; use raftsman cluster config set"
}

// sameDefault reports whether topics inherit the same value on both sides, from whichever synonym.
func (c Comparison) sameDefault(b census.Resource, setting string) bool {
	ofTopics, inherited := config.DefaultFor(setting)
	if !inherited {
		return false
	}
	layer := config.Layer{Source: config.StaticBroker, Values: map[string]string{}}
	for _, s := range b.Settings {
		layer.Values[s.Name] = s.Value
	}
	there, _ := config.Brokers{layer}.Topic(nil, ofTopics)
	here, _ := c.Brokers.Topic(nil, ofTopics)
	return equals(here, there.Value)
}

func (c Comparison) resources(l *list) {
	for _, r := range c.Census.Resources {
		if r.Type != kmsg.ConfigResourceTypeGroupConfig {
			l.addf(report.OmittedResource, r.Name, "raftsman has no %s (%s)", r.Kind(), strings.Join(r.SettingNames(), ", "))
		}
	}
}
