package leftout

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/census"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

func TestUnderscoreTopicsWaitForTheirLevel(t *testing.T) {
	c := Comparison{View: new(cluster.View), Selected: source.Cluster{Topics: []source.Topic{{Name: "__connect"}, {Name: "orders"}}}}
	named := cluster.Mirror{From: []string{"kafka:9092"}, Topics: []string{"__connect"}}
	c.View.Level.Level = featurelevel.UnderscoreMirrors - 1
	if found := c.Withheld(); len(found) != 1 || found[0].Subject != "__connect" || c.View.CanCreateMirror("m", named) == nil {
		t.Errorf("below the level: %v", found)
	}
	excluding := c
	excluding.Mirror = cluster.Mirror{From: named.From, Exclude: []string{"_[_]connect"}}
	if found, err := excluding.Withheld(), c.View.CanCreateMirror("m", excluding.Mirror); len(found) > 0 || err != nil {
		t.Errorf("with the exclusion: %v, %v", found, err)
	}
	if advice := c.Withheld()[0].Message; !strings.Contains(advice, "'_[_]connect'") {
		t.Errorf("the exclusion is not offered: %s", advice)
	}
	c.View.Level.Level++
	if found, err := c.Withheld(), c.View.CanCreateMirror("m", named); len(found) > 0 || err != nil {
		t.Errorf("at the level: %v, %v", found, err)
	}
}

func TestBrokerSettings(t *testing.T) {
	f := func(name, value, want string) {
		t.Helper()
		c := Comparison{View: new(cluster.View), Brokers: config.Brokers{{Source: config.StaticBroker, Values: map[string]string{"log.retention.ms": "3600000"}}}}
		broker := census.Resource{Settings: []census.Setting{{Name: name, Value: value}}}
		c.Census.Brokers = []census.Resource{broker, broker}
		if got := strings.Join(c.LeftOut().Lines(), "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f("node.id", "7", "")
	f("auto.create.topics.enable", "FALSE", "")
	f("log.retention.hours", "1", "")
	f("log.retention.hours", "2", "left out (broker setting) log.retention.hours: it is 2 at the source; use raftsman cluster config set")
	f("invented", "1", "left out (broker setting) invented: raftsman has no such setting")
}

func TestLongListsAreCounted(t *testing.T) {
	c := Comparison{View: new(cluster.View), Mirror: cluster.Mirror{Exclude: []string{"*"}}}
	for i := range maxPerKind + 5 {
		c.Census.Topics = append(c.Census.Topics, fmt.Sprint("t", i))
	}
	c.Census.Users = []string{"alice"}
	all := c.LeftOut()
	if got := all.Summary(); got != "1005 topics, 1 user" || len(all) != maxPerKind+2 {
		t.Errorf("%d entries: %s", len(all), got)
	}
	if lines := all.Lines(); len(lines) != 3 || !strings.Contains(lines[0], "t29, 970 more:") {
		t.Errorf("got %q", lines)
	}
}
