package replica

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const offsetsRetention = "offsets.retention.minutes"

func TestNothingExpiresJustAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Manager{view: func() *cluster.View { return &cluster.View{Source: cluster.SourceEtcd} }}
		var current []bool
		for _, seconds := range []time.Duration{1, 3, 4, 1, 1, 1, 1} {
			r.CompareSettings(cluster.Stamp{}, false)
			time.Sleep(seconds * time.Second)
			current = append(current, r.SettingCurrent(offsetsRetention))
		}
		expect.That(current).Is(t, []bool{true, true, false, false, false, false, true})
	})
}

func TestInvalidBrokerSettingsPauseExpiryFromTheirLevel(t *testing.T) {
	for _, v := range []*cluster.View{
		{Configs: map[int32]cluster.BrokerConfig{0: {Config: map[string]string{offsetsRetention: "2 years"}}}},
		{Broken: map[string]string{"config/brokers/default": "no JSON"}},
	} {
		r := &Manager{view: func() *cluster.View { return v }}
		v.Source, v.Level.Level = cluster.SourceEtcd, featurelevel.Evidence-1
		expect.That(r.SettingCurrent(offsetsRetention)).Is(t, true)
		v.Level.Level++
		expect.That(r.SettingCurrent(offsetsRetention), r.SettingCurrent("transactional.id.expiration.ms")).Is(t, false, v.Broken == nil)
	}
}

func TestSettingsStayOutdatedWhilePeersAreSilent(t *testing.T) {
	v, rescans := &cluster.View{Source: cluster.SourceEtcd, Meta: &cluster.Meta{}, Revision: 5}, 0
	r := &Manager{view: func() *cluster.View { return v }, rescan: func() { rescans++ }}
	hear := func(revision int64, isolated bool) (missed, current bool, _ int) {
		_, missed = r.CompareSettings(cluster.Stamp{Revision: revision}, isolated)
		return missed, r.SettingCurrent(offsetsRetention), rescans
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
	expect.That(with(values{}, nil, values{"topics/t": "no JSON"})).Is(t, false, false)
	expect.That(with(values{}, nil, values{"config/brokers/1": "no JSON"})).Is(t, false, false)
	expect.That(with(values{}, nil, values{"config/brokers/2": "no JSON"})).Is(t, true, true)
	expect.That(with(values{}, values{}, values{"config/brokers/default": "no JSON"})).Is(t, true, true)
	expect.That(with(values{"min.compaction.lag.ms": "long"}, nil, nil)).Is(t, true, false)
	expect.That(with(values{}, values{"log.cleaner.delete.retention.ms": "long"}, nil)).Is(t, true, false)
	expect.That(with(values{"delete.retention.ms": "1"}, values{"log.cleaner.delete.retention.ms": "long"}, nil)).Is(t, true, true)
}

func TestRepeatedPausesAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Manager{log: slog.New(slog.DiscardHandler), board: new(jobs.Board), view: func() *cluster.View { return &cluster.View{Source: cluster.SourceEtcd} }}
		after := func(seconds ...time.Duration) int {
			for _, s := range seconds {
				time.Sleep(s * time.Second)
				r.CompareSettings(cluster.Stamp{}, false)
			}
			return len(r.board.Problems())
		}
		expect.That(after(1, 60, 1), after(4, 1, 4, 1), after(1, 1, 1)).Is(t, 0, 1, 0)
	})
}
