package replica

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// BrokerConfigs are the layers of a node's own configuration in a view. static
// is what its flags say.
func BrokerConfigs(v *cluster.View, node int32, static map[string]string) config.Brokers {
	return append(v.BrokerLayers(node), config.Layer{Source: config.StaticBroker, Values: static})
}

// baseSettings are the settings of topics that have set nothing, as long as the
// brokers' configurations are of the given revisions.
type baseSettings struct {
	own, all int64
	level    int
	settings partition.Settings
}

// base returns the settings of a topic that has set nothing.
func (r *Manager) base(v *cluster.View) partition.Settings {
	own, all := v.Configs[r.self].ModRevision, v.Configs[0].ModRevision
	last := r.bases.Load()
	if last != nil && last.own == own && last.all == all && last.level == v.Level.Level {
		return last.settings
	}
	brokers := BrokerConfigs(v, r.self, r.static)
	var s partition.Settings
	for _, name := range config.TopicNames() {
		if e, _ := brokers.Topic(nil, name); !e.Def.Hidden {
			applyTopicConfig(&s, name, e.Value)
		}
	}
	for name, value := range removesNothing {
		if v.Level.Level >= featurelevel.Evidence && brokers.IgnoresDefault(name) {
			applyTopicConfig(&s, name, value)
		}
	}
	if e, _ := brokers.Broker(config.ProducerExpiration); v.Level.Level < e.Def.Level || !brokers.Ignores(e.Def.Name) {
		s.ProducerExpiry = millis(e.Value)
	}
	if r.bases.CompareAndSwap(last, &baseSettings{own, all, v.Level.Level, s}) {
		for _, err := range brokers.Ignored() {
			r.log.Warn("ignoring an invalid broker configuration in etcd", "do", "fix it with kafka-configs, or under config/brokers/", "err", err)
		}
	}
	return s
}

// Settings reads a topic's configuration over what its brokers have set. Values
// were validated when they were written; what can't be read counts as not set, unless the default
// might remove what the topic was to keep. A topic that the view lacks though it has replicas may
// have set anything: nothing of it is removed. Nor does anything expire by a view from disk: the
// topic may have been told since to keep it. The same goes for a topic whose key is invalid, and for a node
// that has missed a change.
func (r *Manager) Settings(v *cluster.View, topic string) partition.Settings {
	s := r.base(v)
	t, known := v.Topics.Lookup(topic)
	if !known {
		s.CleanupDelete, s.CleanupCompact = false, false
	}
	for name, value := range withAliases(v.TopicConfig(t, r.self)) {
		d, ok := config.Topic(name)
		if ok && d.Check(value) != nil {
			value, ok = removesNothing[name]
		}
		if ok {
			applyTopicConfig(&s, name, value)
		}
	}
	_, broken := v.Broken["topics/"+topic]
	doubtful := broken || v.AwaitsInherited(t) || r.lacksSettings(v)
	if doubtful && v.Level.Level >= featurelevel.BrokerSettings {
		s.ProducerExpiry = 0
	}
	s.Remote = remoteSettings(v, t, s, doubtful)
	if m := t.Mirror; v.MirrorLevel() == nil {
		s.Mirror = partition.MirrorSettings{Source: m.TopicID, Phase: mirrorPhases[m.State], Generation: m.Generation, Name: m.Name}
	}
	if s.CleanupCompact && !s.CleanupDelete || doubtful { // neither age nor size removes its records
		s.RetentionTime, s.RetentionBytes = -1, -1
	}
	if fitting, ok := r.internalSegments[topic]; ok {
		if s.Internal = true; s.SegmentBytes == createdInternalSegment {
			s.SegmentBytes = fitting
		}
	} else if s.CleanupCompact && (doubtful || r.compactionInvalid(v, t)) {
		s.MinCompactionLag, s.MaxCompactionLag = Forever, 0
	}
	s.MaxMessageBytes = min(s.MaxMessageBytes, r.LargestBatch(v))
	return s
}

var mirrorPhases = map[cluster.MirrorTopicState]partition.MirrorPhase{
	cluster.TopicSealed: partition.Sealed, cluster.TopicMirrored: partition.Mirrored,
	cluster.TopicPromoting: partition.Promoting, cluster.TopicPromoted: partition.Promoted,
}

// createdInternalSegment is the segment.bytes with which internal topics are created, as in Kafka. It gives way
// to a size that fits the volume. Any other value is an operator's choice.
const createdInternalSegment = 100 << 20

// withAliases returns a topic's configurations with those that its hidden ones stand for.
func withAliases(set map[string]string) map[string]string {
	all := make(map[string]string, len(set))
	if value, ok := set["message.timestamp.difference.max.ms"]; ok {
		all["message.timestamp.before.max.ms"], all["message.timestamp.after.max.ms"] = value, value
	}
	maps.Copy(all, set)
	if value, ok := set["internal.segment.bytes"]; ok {
		all["segment.bytes"] = value
	}
	return all
}

// removesNothing are values for settings that somebody has written into etcd and that can't be read.
var removesNothing = map[string]string{"cleanup.policy": "", "retention.bytes": "-1", "retention.ms": "-1"}

// LargestBatch is what the logs of all nodes take, whatever topics allow: raft would
// offer a follower for ever what it can't store. Nodes with replicas count while they are
// away, by what they said last.
func (r *Manager) LargestBatch(v *cluster.View) int32 {
	if last := r.largest.Load(); last != nil && last.of == v {
		return last.bytes
	}
	most := r.maxBatch
	for _, n := range v.Nodes {
		if n.MaxBatch > 0 {
			most = min(most, n.MaxBatch)
		}
	}
	if r.met != nil {
		for _, n := range r.met() {
			if _, here := v.Nodes[n.Node]; !here && n.MaxBatch > 0 && v.Assignments.ReplicasOn(n.Node) > 0 {
				most = min(most, n.MaxBatch)
			}
		}
	}
	r.largest.Store(&largestOf{v, most})
	return most
}

// largestOf is the largestBatch of a view: each topic asks for it.
type largestOf struct {
	of    *cluster.View
	bytes int32
}

// EntryOverhead is more than a log file, or a message between nodes, holds beside the
// batch of an entry.
const EntryOverhead = 16 << 10

// applyTopicConfig sets what a topic's configuration means to its partitions.
func applyTopicConfig(s *partition.Settings, name, value string) {
	switch name {
	case "cleanup.policy":
		policies := config.Items(value)
		s.CleanupDelete, s.CleanupCompact = slices.Contains(policies, "delete"), slices.Contains(policies, "compact")
	case "compression.type":
		s.Compression = record.CompressionNamed(strings.TrimSpace(value))
	case "delete.retention.ms":
		s.DeleteRetention = millis(value)
	case "max.compaction.lag.ms":
		s.MaxCompactionLag = limit(value)
	case "max.decompressed.message.bytes":
		s.MaxRecordBytes = int32(config.Number(value))
	case "max.message.bytes":
		s.MaxMessageBytes = int32(max(config.Number(value), 1)) // 0 takes nothing, and would be no limit
	case "message.timestamp.after.max.ms":
		s.TimestampAfterMax = limit(value)
	case "message.timestamp.before.max.ms":
		s.TimestampBeforeMax = limit(value)
	case "message.timestamp.type":
		s.LogAppendTime = strings.TrimSpace(value) == "LogAppendTime"
	case "min.cleanable.dirty.ratio":
		s.MinCleanableRatio, _ = strconv.ParseFloat(strings.TrimSpace(value), 64)
	case "min.compaction.lag.ms":
		s.MinCompactionLag = millis(value)
	case "min.insync.replicas":
		s.MinInSync = int(config.Number(value))
	case "retention.bytes":
		s.RetentionBytes = max(config.Number(value), -1)
	case "retention.ms":
		s.RetentionTime = -1
		if d := millis(value); d != Forever {
			s.RetentionTime = d
		}
	case "segment.bytes":
		s.SegmentBytes = config.Number(value)
	case "segment.ms":
		s.SegmentTime = limit(value)
	default:
		applyRemoteConfig(&s.Remote, name, value)
	}
}

// Forever is more milliseconds than a time.Duration holds.
const Forever = time.Duration(math.MaxInt64)

// millis reads a number of milliseconds; -1 and less are for ever, as is what a
// Duration can't hold.
func millis(value string) time.Duration {
	n := config.Number(value)
	if n < 0 || n > int64(Forever/time.Millisecond) {
		return Forever
	}
	return time.Duration(n) * time.Millisecond
}

// limit reads milliseconds for settings in which 0 is no limit: for ever is 0,
// and 0 the shortest time there is.
func limit(value string) time.Duration {
	switch d := millis(value); d {
	case Forever:
		return 0
	case 0:
		return 1
	default:
		return d
	}
}

// Configs are the broker configurations that apply to this node.
func (r *Manager) Configs(v *cluster.View) config.Brokers { return BrokerConfigs(v, r.self, r.static) }
