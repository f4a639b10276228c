package clusterfile

import (
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/config"
)

// described takes settings as NAME=VALUE. A "*" marks one from the broker's file, and the others are defaults.
func described(text string) *description {
	d := new(description)
	for setting := range strings.FieldsSeq(text) {
		source := config.Default
		setting, static := strings.CutPrefix(setting, "*")
		if static {
			source = config.StaticBroker
		}
		name, value, _ := strings.Cut(setting, "=")
		d.Configs = append(d.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: kmsg.ConfigSource(source)})
	}
	return d
}

func TestExportKeepsAKafkasRetention(t *testing.T) {
	f := func(broker, inEffect string, wantCluster, wantTopic settings) {
		t.Helper()
		s := newState()
		s.noteKafkaBroker(described("replica.socket.timeout.ms=1 " + broker))
		s.topics["t"] = topic{config: settings{}}
		s.topicRetention["t"] = topicRetention(described(inEffect))
		s.keepRetention()
		if !maps.Equal(s.cluster.config, wantCluster) || !maps.Equal(s.topics["t"].config, wantTopic) || len(s.leftOut) > 0 {
			t.Errorf("the cluster has %v, the topic has %v, and %q is left out", s.cluster.config, s.topics["t"].config, s.leftOut)
		}
	}
	f("log.retention.hours=168", "retention.ms=604800000 retention.bytes=-1 cleanup.policy=delete", nil, nil)
	f("*log.retention.hours=720", "retention.ms=2592000000", settings{"log.retention.ms": "2592000000"}, nil)
	f("*log.retention.hours=720 *log.retention.minutes=2", "retention.ms=120000", settings{"log.retention.ms": "120000"}, nil)
	f("*log.retention.hours=-1", "retention.ms=-1", settings{"log.retention.ms": "-1"}, nil)
	f("*log.retention.bytes=1000 *log.cleanup.policy=compact", "retention.bytes=1000 cleanup.policy=compact",
		settings{"log.retention.bytes": "1000", "log.cleanup.policy": "compact"}, nil)
	f("*offsets.retention.minutes=43200", "", settings{"offsets.retention.minutes": "43200"}, nil)
	f("", "retention.ms=-1 cleanup.policy=delete", nil, settings{"retention.ms": "-1"}) // the broker does not tell
}

func TestExportKeepsTheLongestRetentionOfAllBrokers(t *testing.T) {
	f := func(first, other, inEffect string, want settings) {
		t.Helper()
		s := newState()
		s.noteKafkaBroker(described("replica.socket.timeout.ms=1 " + first))
		s.topics["t"] = topic{config: settings{}}
		s.topicRetention["t"] = topicRetention(described(inEffect))
		err := s.keepLongest(described(other))
		if (err != nil) != (want == nil) {
			t.Fatalf("got the error %v", err)
		}
		s.keepRetention()
		if err == nil && (!maps.Equal(s.cluster.config, want) || len(s.topics["t"].config) > 0) {
			t.Errorf("the cluster has %v, and the topic has %v", s.cluster.config, s.topics["t"].config)
		}
	}
	f("*log.retention.hours=168", "log.retention.hours=168", "retention.ms=604800000", settings{"log.retention.ms": "604800000"})
	f("*log.retention.hours=1", "*log.retention.minutes=61", "retention.ms=3600000", settings{"log.retention.ms": "3660000"})
	f("*log.retention.hours=1", "", "retention.ms=3600000", settings{"log.retention.ms": "604800000"})
	f("", "*log.retention.hours=-1", "retention.ms=604800000", settings{"log.retention.ms": "-1"})
	f("*log.retention.bytes=1000", "", "retention.bytes=1000", settings{"log.retention.bytes": "-1"})
	f("", "*offsets.retention.minutes=43200", "", settings{"offsets.retention.minutes": "43200"})
	f("", "*log.cleanup.policy=compact", "cleanup.policy=delete", nil)
	f("*log.cleanup.policy=compact,delete", "*log.cleanup.policy=delete,compact", "", settings{"log.cleanup.policy": "compact,delete"})
}

func TestExportAccountsForBrokersThatAreDown(t *testing.T) {
	s := newState()
	runs := (&Cluster{NodeID: 1}).lists
	s.noteAbsent("replicated", []int32{2, 1}, runs)
	if err := s.checkAbsent(); err != nil || len(s.leftOut) != 1 {
		t.Errorf("got %v, and %q is left out", err, s.leftOut)
	}
	s.noteAbsent("alone", []int32{2}, runs)
	if err := s.checkAbsent(); err == nil || !strings.Contains(err.Error(), "topic alone") {
		t.Errorf("got %v", err)
	}
}
