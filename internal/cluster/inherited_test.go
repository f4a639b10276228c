package cluster

import (
	"maps"
	"testing"

	"github.com/raftsman/raftsman/internal/kafka/config"
	"github.com/raftsman/raftsman/internal/losses"
)

type layers map[int32]losses.Settings

func (l layers) view() *View {
	v := &View{Configs: map[int32]BrokerConfig{}}
	for node, set := range l {
		v.Configs[node] = BrokerConfig{Config: set}
	}
	return v
}

func TestKeepInherited(t *testing.T) {
	const day, week, month = "86400000", "604800000", "2592000000"
	type set = losses.Settings
	protection := set{config.DeletionProtection: "true"}
	for name, c := range map[string]struct {
		own      set
		defaults []layers
		want     set
	}{
		"no change":          {nil, []layers{{}, {}}, nil},
		"lowered":            {nil, []layers{{}, {0: {"log.retention.ms": day}}}, set{"retention.ms": week}},
		"lowered in hours":   {nil, []layers{{}, {0: {"log.retention.hours": "1"}}}, set{"retention.ms": week}},
		"lowered on a node":  {nil, []layers{{}, {2: {"log.retention.ms": day}}}, set{"retention.ms": week}},
		"raised":             {nil, []layers{{}, {0: {"log.retention.ms": month}}}, nil},
		"raised and deleted": {nil, []layers{{}, {0: {"log.retention.ms": "-1"}}, {}}, set{"retention.ms": "-1"}},
		"nodes differ":       {nil, []layers{{0: {"log.retention.ms": day}, 1: {"log.retention.ms": month}, 2: {"log.retention.ms": week}}}, set{"retention.ms": month}},
		"a size":             {nil, []layers{{}, {0: {"log.retention.bytes": "1"}}}, set{"retention.bytes": "-1"}},
		"its own value":      {set{"retention.ms": day}, []layers{{}, {0: {"log.retention.ms": "1"}}}, nil},
		"without effect":     {set{"cleanup.policy": "compact"}, []layers{{}, {0: {"log.retention.ms": "1"}}}, nil},
		"tombstones":         {set{"cleanup.policy": "compact"}, []layers{{}, {0: {"log.cleaner.delete.retention.ms": "1"}}}, set{"delete.retention.ms": day}},
		"a policy that hides a shorter time": {
			nil, []layers{{}, {0: {"log.cleanup.policy": "compact", "log.retention.ms": "1"}}}, set{"cleanup.policy": "delete", "retention.ms": week},
		},
	} {
		topic := Topic{Config: overlay(protection, c.own)}
		want := overlay(topic.Config, c.want)
		var v *View
		for _, l := range c.defaults {
			v = l.view()
			topic = v.KeepInherited(topic)
		}
		if !maps.Equal(topic.Config, want) {
			t.Errorf("%s: got %v, want %v", name, topic.Config, want)
		}
		again := v.KeepInherited(topic)
		if !maps.Equal(again.Config, topic.Config) || !maps.Equal(again.Inherited, topic.Inherited) {
			t.Errorf("%s: %+v becomes %+v", name, topic, again)
		}
	}
}

func TestOnlyProtectedTopicsKeepDefaults(t *testing.T) {
	lowered := layers{0: {"log.retention.ms": "1"}}.view()
	protection := losses.Settings{config.DeletionProtection: "true"}
	remembered := losses.Settings{"retention.ms": "-1"}
	for _, topic := range []Topic{
		{Inherited: remembered},
		{Inherited: remembered, Config: protection, Mirror: TopicMirror{State: TopicMirrored}},
		{Inherited: losses.Settings{"retention.ms": "long"}, Config: protection},
	} {
		if got := lowered.KeepInherited(topic); !maps.Equal(got.Config, topic.Config) {
			t.Errorf("%+v becomes %+v", topic, got)
		}
	}
}
