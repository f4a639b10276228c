package offsets

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func TestSettingsToCopy(t *testing.T) {
	parse := func(text string) map[string]string {
		all, names := map[string]string{}, map[string]string{"backoff": config.ShareBackoff, "max": config.ShareBackoffMax, "limit": config.ShareDeliveryLimit, "dlq": config.DeadLetterTopic, "consumer": config.GroupSessionTimeout}
		for _, setting := range strings.Fields(text) {
			name, value, _ := strings.Cut(setting, "=")
			all[names[name]] = value
		}
		return all
	}
	v := &cluster.View{Mirrors: map[string]cluster.Mirror{"m": {Topics: []string{"dlq.*"}}}, Topics: cluster.TopicMapOf(map[string]cluster.Topic{
		"dlq.local":    {},
		"dlq.mirrored": {Mirror: cluster.TopicMirror{Name: "m", State: cluster.TopicMirrored}},
		"dlq.promoted": {Mirror: cluster.TopicMirror{Name: "m", State: cluster.TopicPromoted}},
	})}
	v.Level.Level = featurelevel.Switches
	var here localGroup
	var authors map[string]string
	follower := Follower{mirror: "m", secured: true, list: func(context.Context, string) (map[string]localGroup, error) {
		return map[string]localGroup{"g": here}, nil
	}}
	f := func(source, local, copied, want, finding string) {
		t.Helper()
		follower.settings = map[string]shareSettings{"g": {GroupConfig: clientutil.GroupConfig{Effective: parse(source), Authors: authors}, started: true, due: true}}
		v.GroupConfigs = map[string]cluster.GroupConfig{"g": cluster.GroupConfig{Config: parse(local)}.Following("m", parse(copied))}
		maps.Copy(v.GroupConfigs, follower.SettingsToCopy(t.Context(), v, nil))
		if got, found := v.GroupConfigs["g"].Config, follower.CompareSettings(v, nil); !maps.Equal(got, parse(want)) || strings.TrimSuffix(codes(found), " g") != finding {
			t.Errorf("got %v with %v", got, found)
		}
		if again := follower.SettingsToCopy(t.Context(), v, nil); len(again) > 0 {
			t.Errorf("the next round writes %v", again)
		}
	}
	f("limit=3 consumer=50000", "", "", "limit=3", "")
	f("backoff=7200000 max=9000000", "", "", "backoff=7200000 max=9000000", "")
	f("backoff=0", "", "backoff=500", "", "")
	f("limit=5", "consumer=50000", "limit=3", "consumer=50000", "")
	f("limit=3 dlq=dlq.mirrored", "limit=4", "", "limit=4 dlq=dlq.mirrored", report.GroupSettingsDiffer)
	f("limit=20 dlq=dlq.later", "", "limit=3", "limit=3 dlq=dlq.later", report.GroupSettingsNotCopied)
	for _, topic := range []string{"dlq.local", "dlq.promoted", "unselected"} {
		f("limit=3 dlq="+topic, "", "", "limit=3", report.GroupSettingsNotCopied)
	}
	f("dlq=dlq.promoted", "", "dlq=dlq.promoted", "dlq=dlq.promoted", "")
	authors = parse("dlq=alice")
	for _, c := range [][3]string{{"", "", "dlq=alice"}, {"", "dlq=dlq.later", "dlq=alice"}, {"dlq=dlq.later", "", ""}} {
		if f("dlq=dlq.later", c[0], c[1], "dlq=dlq.later", ""); !maps.Equal(v.GroupConfigs["g"].Authors, parse(c[2])) {
			t.Errorf("%q: the authors are %v", c, v.GroupConfigs["g"].Authors)
		}
	}
	follower.secured = false
	f("dlq=dlq.local", "", "", "dlq=dlq.local", "")
	here.Elsewhere = true
	f("limit=4", "", "limit=3", "limit=3", report.GroupSettingsDiffer)
	here.Elsewhere, v.Level.Level = false, featurelevel.ShareGroups
	f("backoff=500", "", "", "", report.GroupSettingsDiffer)
	f("limit=3", "", "", "", report.GroupSettingsDiffer)
}

// The switch of one mirror hands over the settings of all groups, also of those that read another mirror's topics.
func TestSettingsFollowTheMirrorOfTheGroupsTopics(t *testing.T) {
	v := &cluster.View{Mirrors: map[string]cluster.Mirror{"m": {}, "other": {}}}
	v.Level.Level = featurelevel.Switches
	v.GroupConfigs = map[string]cluster.GroupConfig{"g": cluster.GroupConfig{}.Following("other", map[string]string{config.ShareBackoff: "500"})}
	for _, started := range []bool{false, true} {
		f := Follower{mirror: "m", list: func(context.Context, string) (map[string]localGroup, error) { return nil, nil }}
		source := clientutil.GroupConfig{Effective: map[string]string{config.ShareDeliveryLimit: "3"}}
		f.settings = map[string]shareSettings{"g": {GroupConfig: source, started: started, due: true}}
		if got := f.SettingsToCopy(t.Context(), v, nil)["g"].Config; (got[config.ShareDeliveryLimit] == "3") != started {
			t.Errorf("with offsets in the mirror's topics: %t: %v", started, got)
		}
	}
}

func TestImpactOfMissingSettings(t *testing.T) {
	f := func(s shareSettings, m cluster.Mirror, want report.Impact) {
		t.Helper()
		if got := s.impact(m); got != want {
			t.Errorf("got %q", got)
		}
	}
	refused, a := errors.New("out of bounds"), []string{"a"}
	staged := cluster.Mirror{Promote: &cluster.Promotion{Topics: a}}
	f(shareSettings{}, cluster.Mirror{}, report.ImpactPending)
	f(shareSettings{refusal: refused}, cluster.Mirror{}, "")
	f(shareSettings{refusal: refused}, cluster.Mirror{Topics: a}, report.ImpactListed)
	f(shareSettings{refusal: refused, started: true, topics: a}, staged, "")
	f(shareSettings{refusal: refused, started: true, topics: []string{"b"}}, staged, report.ImpactLater)
}
