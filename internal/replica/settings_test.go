package replica

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// What a topic's configuration means to its partitions, over what brokers have
// set.
func TestTopicSettings(t *testing.T) {
	r := &Manager{self: 2, static: map[string]string{"log.segment.bytes": "1048576"}, maxBatch: 64<<20 - EntryOverhead}
	v := &cluster.View{
		Topics: cluster.TopicMapOf(map[string]cluster.Topic{
			"plain":   {},
			"compact": {Config: map[string]string{"cleanup.policy": "compact", "retention.ms": "5", "retention.bytes": "6"}},
			"both":    {Config: map[string]string{"cleanup.policy": "compact,delete", "retention.ms": "5"}},
			"all": {Config: map[string]string{
				"message.timestamp.type": "LogAppendTime", "message.timestamp.before.max.ms": "0", "message.timestamp.after.max.ms": "9223372036854775807",
				"segment.ms": "7", "segment.bytes": "20000", "retention.ms": "-1", "retention.bytes": "100", "max.message.bytes": "1000",
				"delete.retention.ms": "8", "min.compaction.lag.ms": "9", "max.compaction.lag.ms": "10", "min.cleanable.dirty.ratio": "0.25",
			}},
			"closed": {Config: map[string]string{"max.message.bytes": "0"}},
			"spoilt": {Config: map[string]string{"retention.ms": "365d", "segment.bytes": "1", "no.such": "1"}},
			"policy": {Config: map[string]string{"cleanup.policy": "compacted"}},
		}),
	}
	const day = 24 * time.Hour
	plain := partition.Settings{
		SegmentBytes: 1 << 20, SegmentTime: 7 * day, RetentionTime: 7 * day, RetentionBytes: -1, MaxMessageBytes: 1<<20 + 12,
		CleanupDelete: true, DeleteRetention: day, MinCleanableRatio: 0.5, TimestampAfterMax: time.Hour, MaxRecordBytes: 2147483639, MinInSync: 1,
		ProducerExpiry: day,
	}
	with := func(change func(*partition.Settings)) partition.Settings {
		s := plain
		change(&s)
		return s
	}
	check := func(topic string, want partition.Settings) {
		t.Helper()
		if got := r.Settings(v, topic); got != want {
			t.Errorf("%s:\n%+v, want\n%+v", topic, got, want)
		}
	}
	check("plain", plain)
	check("gone", with(func(s *partition.Settings) { s.CleanupDelete = false })) // nobody knows for how long it keeps records
	kept := with(func(s *partition.Settings) { s.RetentionTime = -1 })           // for a year or for ever
	check("spoilt", kept)
	check("policy", with(func(s *partition.Settings) { s.CleanupDelete = false }))
	check("closed", with(func(s *partition.Settings) { s.MaxMessageBytes = 1 })) // no batch is as small
	check("compact", with(func(s *partition.Settings) {
		s.CleanupDelete, s.CleanupCompact, s.RetentionTime = false, true, -1
	}))
	check("both", with(func(s *partition.Settings) {
		s.CleanupCompact, s.RetentionTime = true, 5*time.Millisecond
	}))
	const ms = time.Millisecond
	check("all", partition.Settings{
		MaxRecordBytes: 2147483639, MinInSync: 1, SegmentBytes: 20000, SegmentTime: 7 * ms, RetentionTime: -1, RetentionBytes: 100, MaxMessageBytes: 1000, CleanupDelete: true,
		DeleteRetention: 8 * ms, MinCompactionLag: 9 * ms, MaxCompactionLag: 10 * ms, MinCleanableRatio: 0.25,
		LogAppendTime: true, TimestampBeforeMax: 1, ProducerExpiry: day,
	})

	// A later view in which brokers have set something: for this node, and for all.
	later := *v
	later.Configs = map[int32]cluster.BrokerConfig{
		0: {Config: map[string]string{"log.retention.hours": "2", "message.max.bytes": "77"}, ModRevision: 5},
		1: {Config: map[string]string{"message.max.bytes": "99"}, ModRevision: 6},
		2: {Config: map[string]string{"log.segment.bytes": "30000"}, ModRevision: 7},
	}
	v = &later
	check("plain", with(func(s *partition.Settings) {
		s.RetentionTime, s.MaxMessageBytes, s.SegmentBytes = 2*time.Hour, 77, 30000
	}))
	check("both", with(func(s *partition.Settings) {
		s.CleanupCompact, s.RetentionTime, s.MaxMessageBytes, s.SegmentBytes = true, 5*time.Millisecond, 77, 30000
	}))

	// Until etcd has answered since the start, topics may have been told to keep more.
	old := later
	old.Source = cluster.SourceDisk
	v = &old
	check("plain", with(func(s *partition.Settings) {
		s.RetentionTime, s.MaxMessageBytes, s.SegmentBytes = -1, 77, 30000
	}))
	v = &later

	// No batch is larger than what every node's log takes.
	small := *v
	small.Nodes = map[int32]cluster.Node{1: {MaxBatch: 70}, 3: {}}
	v = &small
	check("plain", with(func(s *partition.Settings) {
		s.RetentionTime, s.MaxMessageBytes, s.SegmentBytes = 2*time.Hour, 70, 30000
	}))

	// What can't be read deletes no records, and is told once.
	var told strings.Builder
	r.log = slog.New(slog.NewTextHandler(&told, nil))
	spoilt := later
	spoilt.Configs = map[int32]cluster.BrokerConfig{0: {Config: map[string]string{"log.retention.ms": "7d", "log.segment.bytes": "1GB"}, ModRevision: 8}}
	v = &spoilt
	check("plain", plain)
	check("spoilt", kept)
	if n := strings.Count(told.String(), "Invalid value"); n != 2 {
		t.Errorf("told %d times:\n%s", n, &told)
	}
	spoilt.Level.Level = featurelevel.Evidence // the invalid default may have been meant to keep more
	check("plain", kept)
	both := with(func(s *partition.Settings) { s.CleanupCompact, s.RetentionTime = true, 5*ms })
	check("both", both)

	r.settingsAge.outdated.Store(true)
	both.RetentionTime, both.MinCompactionLag, both.ProducerExpiry = -1, Forever, 0
	check("both", both)
}

func TestProducerExpiryFollowsItsLevel(t *testing.T) {
	check := func(level int, value string, want time.Duration) {
		t.Helper()
		v := &cluster.View{Level: cluster.Level{Level: level}, Configs: map[int32]cluster.BrokerConfig{0: {Config: map[string]string{"producer.id.expiration.ms": value}}}}
		if got := (&Manager{self: 1, log: slog.New(slog.DiscardHandler)}).Settings(v, "t").ProducerExpiry; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	check(featurelevel.BrokerSettings-1, "1000", 24*time.Hour)
	check(featurelevel.BrokerSettings, "1000", time.Second)
	check(featurelevel.BrokerSettings, "long", 0)
}

// BenchmarkTopicSettings has 10,000 topics and 100 nodes in each view.
func BenchmarkTopicSettings(b *testing.B) {
	r := &Manager{self: 1, static: map[string]string{"log.segment.bytes": "1048576"}, maxBatch: 64<<20 - EntryOverhead}
	v := cluster.View{Nodes: make(map[int32]cluster.Node)}
	for id := range int32(100) {
		v.Nodes[id+1] = cluster.Node{MaxBatch: 1 << 20}
	}
	for i := range 10_000 {
		v.Topics.Set(fmt.Sprint(i), cluster.Topic{})
	}
	for b.Loop() {
		next := v
		for name := range next.Topics.All() {
			r.Settings(&next, name)
		}
	}
}

func TestInternalSegmentsFollowTheVolume(t *testing.T) {
	r := &Manager{self: 1, maxBatch: 1 << 20, internalSegments: map[string]int64{"internal": 1 << 20}}
	for _, c := range []struct {
		topic, set string
		want       int64
	}{{"internal", "104857600", 1 << 20}, {"internal", "50000000", 50_000_000}, {"other", "104857600", 100 << 20}} {
		v := &cluster.View{Topics: cluster.TopicMapOf(map[string]cluster.Topic{c.topic: {Config: map[string]string{"segment.bytes": c.set}}})}
		if s := r.Settings(v, c.topic); s.SegmentBytes != c.want || s.Internal != (c.topic == "internal") {
			t.Errorf("%+v: segments of %d bytes, internal %v", c, s.SegmentBytes, s.Internal)
		}
	}
}

func TestProtectedTopicDoesNotWaitForTheController(t *testing.T) {
	r := &Manager{self: 2, maxBatch: 1 << 20}
	v := &cluster.View{
		Configs: map[int32]cluster.BrokerConfig{2: {Config: map[string]string{"log.retention.ms": "1"}}},
		Topics: cluster.TopicMapOf(map[string]cluster.Topic{
			"ledger": {Config: map[string]string{"deletion.protection.enable": "true"}, Inherited: cluster.Defaults{0: {"retention.ms": "-1"}}},
		}),
	}
	if got := r.Settings(v, "ledger").RetentionTime; got != -1 {
		t.Errorf("the retention is %v", got)
	}
	v.Level.Level = featurelevel.InheritedDefaults
	v.Topics = cluster.TopicMapOf(map[string]cluster.Topic{"edited": {Config: map[string]string{"deletion.protection.enable": "true"}, ModRevision: 5}})
	if got := r.Settings(v, "edited").RetentionTime; got != -1 {
		t.Errorf("before the key remembers its defaults, the retention is %v", got)
	}
}
