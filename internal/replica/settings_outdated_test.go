package replica

import (
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestSettingsStayOutdatedWhilePeersAreSilent(t *testing.T) {
	v, rescans := &cluster.View{Source: cluster.SourceEtcd, Meta: &cluster.Meta{}, Revision: 5}, 0
	r := &Manager{view: func() *cluster.View { return v }, rescan: func() { rescans++ }}
	hear := func(revision int64, isolated bool) (missed, current bool, _ int) {
		_, missed = r.CompareSettings(cluster.Stamp{Revision: revision}, isolated)
		return missed, r.SettingsCurrent(), rescans
	}
	expect.That(hear(5, false)).Is(t, false, true, 0)
	expect.That(hear(0, true)).Is(t, false, false, 1)
	expect.That(hear(6, false)).Is(t, true, false, 1)
	expect.That(hear(0, false)).Is(t, true, false, 1)
	v.Revision = 6
	expect.That(hear(6, false)).Is(t, false, true, 2)
	v.Source = cluster.SourceDisk
	expect.That(hear(6, false)).Is(t, false, false, 2)
}

func TestUnreadableSettingsDeleteNothing(t *testing.T) {
	type values = map[string]string
	with := func(topic, defaults, broken values) (expires, compacts bool) {
		topic["cleanup.policy"] = "compact,delete"
		v := &cluster.View{Level: cluster.Level{Level: featurelevel.Evidence}, Broken: broken, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {Config: topic}})}
		if defaults != nil {
			v.Configs = map[int32]cluster.BrokerConfig{0: {Config: defaults}}
		}
		s := (&Manager{self: 1, log: slog.New(slog.DiscardHandler)}).Settings(v, "t")
		return s.RetentionTime > 0, s.MinCompactionLag < time.Hour
	}
	expect.That(with(values{}, nil, values{"config/brokers/default": "no JSON"})).Is(t, false, false)
	expect.That(with(values{}, nil, values{"config/brokers/1": "no JSON"})).Is(t, false, false)
	expect.That(with(values{}, nil, values{"config/brokers/2": "no JSON"})).Is(t, true, true)
	expect.That(with(values{}, values{}, values{"config/brokers/default": "no JSON"})).Is(t, true, true)
	expect.That(with(values{"min.compaction.lag.ms": "long"}, nil, nil)).Is(t, true, false)
	expect.That(with(values{}, values{"log.cleaner.delete.retention.ms": "long"}, nil)).Is(t, true, false)
	expect.That(with(values{"delete.retention.ms": "1"}, values{"log.cleaner.delete.retention.ms": "long"}, nil)).Is(t, true, true)
}
