package cluster

import (
	"maps"
	"testing"

	"github.com/raftsman/raftsman/internal/client/losses"
	"github.com/raftsman/raftsman/internal/model/config"
)

type layers map[int32]losses.Settings

func (l layers) view() *View {
	v := &View{Configs: map[int32]BrokerConfig{}}
	for node, set := range l {
		v.Configs[node] = BrokerConfig{Config: set}
	}
	return v
}

const dayMs, weekMs, monthMs = "86400000", "604800000", "2592000000"

var protectedConfig = losses.Settings{config.DeletionProtection: "true"}

func TestProtectedTopicHoldsDefaults(t *testing.T) {
	type set = losses.Settings
	lowered := layers{0: {"log.retention.ms": dayMs}}
	for name, c := range map[string]struct {
		own      set
		defaults []layers
		held     set // on node 2
	}{
		"no change":          {nil, []layers{{}, {}}, nil},
		"lowered":            {nil, []layers{{}, lowered}, set{"retention.ms": weekMs}},
		"lowered in hours":   {nil, []layers{{}, {0: {"log.retention.hours": "1"}}}, set{"retention.ms": weekMs}},
		"lowered on a node":  {nil, []layers{{}, {2: lowered[0]}}, set{"retention.ms": weekMs}},
		"raised":             {nil, []layers{{}, {0: {"log.retention.ms": monthMs}}}, nil},
		"lowered and raised": {nil, []layers{{}, lowered, {0: {"log.retention.ms": monthMs}}}, nil},
		"raised and deleted": {nil, []layers{{}, {0: {"log.retention.ms": "-1"}}, {}}, set{"retention.ms": "-1"}},
		"a node's own limit": {nil, []layers{{2: lowered[0]}, {2: lowered[0]}}, nil},
		"a node's key goes":  {nil, []layers{{2: {"log.retention.ms": monthMs}}, {}}, set{"retention.ms": monthMs}},
		"another's key goes": {nil, []layers{{9: {"log.retention.ms": monthMs}}, {}}, nil},
		"a size":             {nil, []layers{{}, {0: {"log.retention.bytes": "1"}}}, set{"retention.bytes": "-1"}},
		"its own value":      {set{"retention.ms": monthMs}, []layers{{}, lowered}, nil},
		"without effect":     {set{"cleanup.policy": "compact"}, []layers{{}, lowered}, nil},
		"tombstones":         {set{"cleanup.policy": "compact"}, []layers{{}, {0: {"log.cleaner.delete.retention.ms": "1"}}}, set{"delete.retention.ms": dayMs}},
		"a policy that hides a shorter time": {
			nil, []layers{{}, {0: {"log.cleanup.policy": "compact", "log.retention.ms": "1"}}}, set{"cleanup.policy": "delete", "retention.ms": weekMs},
		},
	} {
		own := overlay(protectedConfig, c.own)
		topic := Topic{Config: own}
		var v *View
		var unstored set
		for _, l := range c.defaults {
			v = l.view()
			unstored = v.TopicConfig(topic, 2)
			topic = v.topicDefaults().remember(topic)
		}
		want := overlay(own, c.held)
		if got := v.TopicConfig(topic, 2); !maps.Equal(got, want) || !maps.Equal(unstored, want) {
			t.Errorf("%s: got %v, and %v before the controller's write; want %v", name, got, unstored, want)
		}
		again := v.topicDefaults().remember(topic)
		if !maps.Equal(again.Config, own) || !again.Inherited.equal(topic.Inherited) {
			t.Errorf("%s: %+v becomes %+v", name, topic, again)
		}
	}
}

func TestLiftedProtectionKeepsWhatWasHeld(t *testing.T) {
	v := layers{0: {"log.retention.ms": "1"}}.view()
	lifted := v.topicDefaults().remember(Topic{Inherited: Defaults{0: {"retention.ms": weekMs, "retention.bytes": "-1"}}})
	if !maps.Equal(lifted.Config, losses.Settings{"retention.ms": weekMs}) || lifted.Inherited != nil {
		t.Errorf("got %+v", lifted)
	}
}

func TestCopiesAndTyposHoldNothing(t *testing.T) {
	v := layers{0: {"log.retention.ms": "1"}}.view()
	for _, topic := range []Topic{
		{Inherited: Defaults{0: {"retention.ms": "-1"}}, Config: protectedConfig, Mirror: TopicMirror{State: TopicMirrored}},
		{Inherited: Defaults{0: {"retention.ms": "long"}}, Config: protectedConfig},
	} {
		if got := v.TopicConfig(topic, 1); !maps.Equal(got, topic.Config) {
			t.Errorf("%+v has %v", topic, got)
		}
	}
}
